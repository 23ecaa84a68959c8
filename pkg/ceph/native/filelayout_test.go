package native

import "testing"

func TestALayoutGivesThePlaceAndTheNumberOfObjects(t *testing.T) {
	const plain, mib = "stripe_unit=4194304 stripe_count=1 object_size=4194304 pool=", 1 << 20
	for _, c := range []struct {
		text          string
		size, objects uint64
		place         objectPlace
	}{
		{plain + "cephfs.data", 4 * mib, 1, objectPlace{"cephfs.data", ""}},
		{plain + "my pool pool_namespace=a b", 4*mib + 1, 2, objectPlace{"my pool", "a b"}},
		{"stripe_unit=65536 stripe_count=8 object_size=4194304 pool=p", 33 * mib, 16, objectPlace{"p", ""}},
		{"stripe_unit=65536 stripe_count=0 object_size=4194304 pool=p", 1, 0, objectPlace{}},
		{"", 1, 0, objectPlace{}},
	} {
		place, objects, err := parseLayout(c.text, c.size)
		if place != c.place || objects != c.objects || (err != nil) != (c.objects == 0) {
			t.Errorf("%q: got %v, %d, %v", c.text, place, objects, err)
		}
	}
}

func FuzzLayout(f *testing.F) {
	f.Add("stripe_unit=4194304 stripe_count=1 object_size=4194304 pool=p pool_namespace=n", uint32(1))
	f.Fuzz(func(t *testing.T, text string, size uint32) {
		if place, objects, err := parseLayout(text, uint64(size)+1); err == nil && (place.pool == "" || objects == 0) {
			t.Errorf("got %v and %d objects", place, objects)
		}
	})
}
