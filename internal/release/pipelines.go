package release

// OrderedPipelines lets a logged command say that it follows another one of its pipeline. It is then refused if that one
// has missed its shard.
const OrderedPipelines = Fourth

// FramedPipelines lets the small commands of a pipeline share the head of their origin, in a batch of version 3.
const FramedPipelines = Fourth
