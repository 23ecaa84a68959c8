package objectbucket

import (
	"encoding/json"
	"fmt"

	kubejson "k8s.io/apimachinery/pkg/util/json"
)

// The installed CRD may be another provider's. Rook's admits any value in additionalConfig and in the status. A claim that fails to
// decode would fail the list of all namespaces, and the operator could not start.

// UnmarshalJSON gives a value of additionalConfig that is not a string, such as an unquoted number, its JSON text.
func (s *ObjectBucketClaimSpec) UnmarshalJSON(data []byte) error {
	type plain ObjectBucketClaimSpec
	loose := struct {
		*plain

		AdditionalConfig map[string]json.RawMessage `json:"additionalConfig"`
	}{plain: (*plain)(s)}
	if err := kubejson.Unmarshal(data, &loose); err != nil {
		return fmt.Errorf("read the spec of an ObjectBucketClaim: %w", err)
	}
	if s.AdditionalConfig == nil && loose.AdditionalConfig != nil {
		s.AdditionalConfig = map[string]string{}
	}
	for name, value := range loose.AdditionalConfig {
		var text string
		if json.Unmarshal(value, &text) != nil {
			text = string(value)
		}
		s.AdditionalConfig[name] = text
	}
	return nil
}

// UnmarshalJSON skips the fields to which another provider gives another type.
func (s *ObjectBucketClaimStatus) UnmarshalJSON(data []byte) error {
	type plain ObjectBucketClaimStatus
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(data, &fields); err != nil {
		return fmt.Errorf("read the status of an ObjectBucketClaim: %w", err)
	}
	for name, value := range fields {
		field, err := json.Marshal(map[string]json.RawMessage{name: value})
		if err == nil && kubejson.Unmarshal(field, new(plain)) == nil {
			_ = kubejson.Unmarshal(field, (*plain)(s)) // it has just been decoded
		}
	}
	return nil
}
