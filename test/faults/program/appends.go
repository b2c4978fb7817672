package main

import (
	"regexp"

	"github.com/anishathalye/porcupine"
)

// The search would try every order of the appends whose outcome is unknown. But their values are
// unique, and the final read shows which of them took effect, and where. This function gives these
// their results, and removes the others.
func resolveAppends(history []porcupine.Operation) []porcupine.Operation {
	final := history[len(history)-1]
	value, isRead := final.Output.(string)
	if !isRead || final.Input.(operation).Name != "get" {
		return history
	}
	var resolved []porcupine.Operation
	for _, entry := range history {
		call := entry.Input.(operation)
		if entry.Output == nil && (call.Name == "append" || call.Name == "push") {
			// Each value ends with a number.
			place := regexp.MustCompile(regexp.QuoteMeta(call.Args[0]) + `(\D|$)`).FindStringIndex(value)
			if place == nil {
				continue
			}
			entry.Output, _ = apply(value[:place[0]], call)
		}
		resolved = append(resolved, entry)
	}
	return resolved
}
