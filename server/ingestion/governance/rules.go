package governance

import (
	"spoor/engine/erasure"
	"spoor/engine/schema"
)

// Rule is a document that decides about events: a schema, the policy, the secret of keyed hashes, or how long eventIds are remembered.
type Rule struct {
	Kind string
	Document
}

// Rules returns all rules, so that a collector can apply them.
func (p *Pipeline) Rules() []Rule {
	var rules []Rule
	for _, one := range []struct{ kind, name string }{
		{policyKind, policyName}, {secretKind, secretName}, {erasure.Document, erasure.InForce},
	} {
		if d, ok := p.store.Document(one.kind, one.name); ok {
			rules = append(rules, Rule{one.kind, d})
		}
	}
	for _, d := range p.store.Documents(schema.Kind) {
		rules = append(rules, Rule{schema.Kind, d})
	}
	return rules
}
