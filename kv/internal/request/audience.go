package request

// Audience is a set of kinds of subscribers that a group may have.
type Audience uint8

// The kinds of subscribers.
const (
	ChannelAudience Audience = 1 << iota // of channels or patterns
	ShardAudience                        // of shard channels

	FullAudience = ChannelAudience | ShardAudience
)
