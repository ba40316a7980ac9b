package inspect

import (
	"fmt"

	"diskv/internal/redis/indexdef"
)

// Definition describes a search index in a snapshot.
type Definition struct {
	DB      int    `json:"db"`
	Name    Text   `json:"name"`
	Args    []Text `json:"args"` // of FT.CREATE after the name, without SKIPINITIALSCAN
	Aliases []Text `json:"aliases,omitempty"`
}

func (d *describer) definition(index *indexdef.Definition) *Definition {
	if index == nil {
		return nil
	}
	texts := func(words []string) (all []Text) {
		for _, word := range words {
			all = append(all, d.text([]byte(word)))
		}
		return all
	}
	return &Definition{index.DB, d.text([]byte(index.Name)), texts(index.Words), texts(index.Aliases)}
}

func (d *Definition) line() string {
	line := fmt.Sprintf("index %v in database %d: %v", d.Name, d.DB, d.Args)
	if len(d.Aliases) > 0 {
		line += fmt.Sprintf(", aliases %v", d.Aliases)
	}
	return line
}
