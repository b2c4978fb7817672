package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"time"

	"github.com/anishathalye/porcupine"
)

// A line of the history. Times are in microseconds.
type operation struct {
	// The key, or the keys, that the operation uses. Each is checked on its own.
	Object string `json:"object"`
	Client int    `json:"client"`
	Call   int64  `json:"call"`
	// 0: the outcome is unknown. The operation may take effect at any time after its call, or never.
	Return int64    `json:"return"`
	Name   string   `json:"name"`
	Args   []string `json:"args"`
	Result string   `json:"result"`
}

// Most histories take milliseconds. One with many unknown outcomes can take too long.
const checkTimeMax = 20 * time.Second

// The value of an object. Balances are in the order of the keys.
func step(state, input, output any) (bool, any) {
	value := state.(string)
	call := input.(operation)
	if strings.HasSuffix(call.Name, "-expiring") {
		return stepExpiring(value, call, output)
	}
	expected, next := apply(value, call)
	isUnknown := output == nil
	return isUnknown || expected == output, next
}

// Returns the result of an operation, and the value after it.
func apply(value string, call operation) (result, next string) {
	switch call.Name {
	case "get":
		return value, value
	case "set":
		return "OK", call.Args[0]
	case "compare-and-set":
		if value != call.Args[0] {
			return "0", value
		}
		return "1", call.Args[1]
	case "increment":
		count, _ := strconv.Atoi(value)
		next = strconv.Itoa(count + 1)
		return next, next
	case "append":
		next = value + call.Args[0]
		return strconv.Itoa(len(next)), next
	case "push":
		next = value + call.Args[0] + " "
		return strconv.Itoa(strings.Count(next, " ")), next
	case "transfer":
		var one, other int
		_, _ = fmt.Sscan(value, &one, &other)
		amount, _ := strconv.Atoi(call.Args[0])
		next = fmt.Sprint(one-amount, " ", other+amount)
		return next, next
	}
	panic("unknown operation " + call.Name)
}

var model = porcupine.Model{
	Init: func() any { return "" },
	Step: step,
	DescribeOperation: func(input, output any) string {
		call := input.(operation)
		if output == nil {
			output = "unknown"
		}
		return fmt.Sprintf("%s %s = %v", call.Name, strings.Join(call.Args, " "), output)
	},
}

func readHistories(path string) (map[string][]porcupine.Operation, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	histories := map[string][]porcupine.Operation{}
	decoder := json.NewDecoder(bufio.NewReader(file))
	for decoder.More() {
		var one operation
		if err := decoder.Decode(&one); err != nil {
			return nil, err
		}
		entry := porcupine.Operation{ClientId: one.Client, Input: one, Call: one.Call}
		entry.Return, entry.Output = one.Return, one.Result
		if one.Return == 0 {
			entry.Return, entry.Output = math.MaxInt64, nil
		}
		histories[one.Object] = append(histories[one.Object], entry)
	}
	return histories, nil
}

// Prints one line for each object whose history is not linearizable, and writes a page with a
// drawing of it into the directory.
func checkHistories(path, directory string) error {
	histories, err := readHistories(path)
	if err != nil {
		return err
	}
	objects := make([]string, 0, len(histories))
	for object := range histories {
		objects = append(objects, object)
	}
	sort.Strings(objects)
	unchecked := 0
	for _, object := range objects {
		history := resolveAppends(histories[object])
		switch porcupine.CheckOperationsTimeout(model, history, checkTimeMax) {
		case porcupine.Unknown:
			unchecked++
		case porcupine.Illegal:
			_, info := porcupine.CheckOperationsVerbose(model, history, checkTimeMax)
			page := filepath.Join(directory, strings.ReplaceAll(object, ":", "-")+".html")
			if err := porcupine.VisualizePath(model, info, page); err != nil {
				return err
			}
			fmt.Printf("%s: its history is not linearizable, see %s\n", object, page)
		}
	}
	fmt.Fprintf(os.Stderr, "%d objects, %d of them took too long\n", len(objects), unchecked)
	return nil
}
