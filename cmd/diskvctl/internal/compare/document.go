package compare

import (
	"math"

	"diskv/internal/data/datatype"
	"diskv/internal/data/jsondoc"
	"diskv/internal/redis/rdb"
)

// hashOfModule returns the hash of a module's value, whatever the compression of its strings.
//
// Equal documents can have different texts. Valkey keeps the digits of a fraction as they came, and servers need
// not keep the same order of names after a deletion. So a document counts by its values.
func hashOfModule(v *rdb.Value) uint64 {
	if m := v.Module; m.Name == datatype.Rows[datatype.JSON].Name && len(m.Items) == 1 {
		if document, err := jsondoc.Parse(m.Items[0].Text, jsondoc.Free); err == nil {
			return hashOfNode(document.Node(jsondoc.Free))
		}
	}
	return hash(v.Encode())
}

func hashOfNode(n jsondoc.Node) (sum uint64) {
	for i, element := range n.Elements() {
		sum += mix(hashOfNode(element), uint64(i))
	}
	for name, member := range n.Members() {
		sum += mix(hashOfNode(member), hash(name))
	}
	switch n.Kind() {
	case jsondoc.Array, jsondoc.Object:
	case jsondoc.String:
		sum = hash(n.Text())
	case jsondoc.Float:
		sum = math.Float64bits(n.Float())
	default:
		sum = hash(n.AppendJSON(nil))
	}
	return mix(sum, uint64(n.Kind()))
}
