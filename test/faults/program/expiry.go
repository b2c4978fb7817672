package main

import (
	"math"
	"strconv"
	"strings"
)

// How far the group's time may be ahead of the test's clock, and behind it, in microseconds. Each
// takeover from a running leader can add a failure timeout, and the votes of a paused node are late.
const (
	aheadMax  = 5_000_000
	behindMax = 10_000_000
)

const never = math.MaxInt64 / 2

// The step of an operation on a key with a deadline. The state is "DEADLINE VALUE", or empty once
// the key has been seen to be missing, so that it cannot return. The last argument is a deadline.
func stepExpiring(state string, call operation, output any) (bool, string) {
	text, value, exists := strings.Cut(state, " ")
	deadline, _ := strconv.ParseInt(text, 10, 64)
	mayExist := exists && call.Call <= deadline+behindMax
	mayBeGone := !exists || (deadline != never && (output == nil || call.Return+aheadMax >= deadline))
	with := func(value string) string {
		if last := call.Args[len(call.Args)-1]; last != "never" {
			return last + " " + value
		}
		return strconv.FormatInt(never, 10) + " " + value
	}
	switch call.Name {
	case "get-expiring":
		if output == "" {
			return mayBeGone, ""
		}
		return mayExist && output == value, state
	case "keep-expiring":
		if output == "" {
			return mayBeGone, ""
		}
		if output == nil && !mayExist {
			return true, state
		}
		return mayExist && (output == nil || output == value), with(value)
	case "set-expiring":
		return true, with(call.Args[0])
	case "acquire-expiring":
		if output == "OK" || (output == nil && mayBeGone) {
			return mayBeGone, with(call.Args[0])
		}
		return output == nil || mayExist, state
	case "renew-expiring":
		if output == "1" || (output == nil && mayExist) {
			return mayExist, with(value)
		}
		// PERSIST also replies with 0 for a key without a deadline.
		if output == nil || (deadline == never && call.Args[0] == "never") {
			return true, state
		}
		return mayBeGone, ""
	}
	panic("unknown operation " + call.Name)
}
