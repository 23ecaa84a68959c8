package objectbucket

import (
	"encoding/json"
	"fmt"
	"maps"
	"testing"

	kubejson "k8s.io/apimachinery/pkg/util/json"
)

const claimsWithValue = `{"items":[{"spec":{"bucketName":"b","additionalConfig":{"maxSize":"1Gi","maxObjects":%[1]s}},
"status":{"objectStore":"s","phase":%[1]s,"observedGeneration":%[1]s,"conditions":[{"lastTransitionTime":%[1]s}]}}]}`

func TestAnUnquotedNumberCountsAsItsText(t *testing.T) {
	var list ObjectBucketClaimList
	if err := kubejson.Unmarshal(fmt.Appendf(nil, claimsWithValue, "1000"), &list); err != nil {
		t.Fatal(err)
	}
	spec, status := list.Items[0].Spec, list.Items[0].Status
	if !maps.Equal(spec.AdditionalConfig, map[string]string{"maxSize": "1Gi", "maxObjects": "1000"}) || spec.BucketName != "b" {
		t.Errorf("spec: %+v", spec)
	}
	if status.ObjectStore != "s" || status.ObservedGeneration != 1000 || status.Phase != "" || status.Conditions != nil {
		t.Errorf("status: %+v", status)
	}
}

func FuzzAnyValueOfAClaimIsDecoded(f *testing.F) {
	for _, value := range []string{`1`, `1e400`, `-0.5`, `true`, `null`, `"x"`, `[]`, `{"a":[1]}`, `"2026-01-01t00:00:00z"`} {
		f.Add(value)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if !json.Valid([]byte(value)) || len(value) > 1000 {
			return
		}
		var list ObjectBucketClaimList
		if err := kubejson.Unmarshal(fmt.Appendf(nil, claimsWithValue, value), &list); err != nil || list.Items[0].Status.ObjectStore != "s" {
			t.Errorf("%+v, %v", list, err)
		}
	})
}
