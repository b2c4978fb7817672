// Command etcd is the etcd server of the container image. A member that has lost its volume gets a
// new id before it starts. Under its old id, it would have forgotten its votes and entries.
// https://etcd.io/docs/v3.6/op-guide/runtime-configuration/#replace-a-failed-machine
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"etcd/salvage"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/transport"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/etcdmain"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.uber.org/zap"
)

const (
	clientPort = "2379"
	// An empty member sends `emptyWord` to each connection on this port.
	emptyPort = "2382"
	emptyWord = "empty"
	timeout   = 3 * time.Second
)

// A member as --initial-cluster names it.
type member struct {
	name string
	peer *url.URL
}

// setting returns the value of the flag --name=VALUE, or else of etcd's variable for it.
func setting(name string) string {
	for _, arg := range os.Args[1:] {
		if value, found := strings.CutPrefix(arg, "--"+name+"="); found {
			return value
		}
	}
	return os.Getenv("ETCD_" + strings.ToUpper(strings.ReplaceAll(name, "-", "_")))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func configured() (own member, others []member) {
	for _, entry := range strings.Split(setting("initial-cluster"), ",") {
		name, address, _ := strings.Cut(entry, "=")
		if one := (member{name, must(url.Parse(address))}); name == setting("name") {
			own = one
		} else {
			others = append(others, one)
		}
	}
	return own, others
}

func connect(others []member) *clientv3.Client {
	config := clientv3.Config{Logger: zap.NewNop()}
	for _, one := range others {
		address := net.JoinHostPort(one.peer.Hostname(), clientPort)
		config.Endpoints = append(config.Endpoints, one.peer.Scheme+"://"+address)
	}
	if cert := setting("cert-file"); cert != "" {
		files := transport.TLSInfo{CertFile: cert, KeyFile: setting("key-file")}
		files.TrustedCAFile = setting("trusted-ca-file")
		config.TLS = must(files.ClientConfig())
	}
	return must(clientv3.New(config))
}

// ask runs the call on a new connection. An old one would wait long after a name was unknown.
func ask(others []member, call func(context.Context, *clientv3.Client) error) error {
	client := connect(others)
	defer client.Close()
	limited, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return call(limited, client)
}

// list succeeds only while the other members have a quorum.
func list(others []member) (members []*etcdserverpb.Member, err error) {
	err = ask(others, func(limited context.Context, client *clientv3.Client) error {
		answer, err := client.MemberList(limited)
		if err == nil {
			members = answer.Members
		}
		return err
	})
	return members, err
}

func sayEmpty(listener net.Listener) {
	for {
		connection, err := listener.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			io.WriteString(connection, emptyWord)
			connection.Close()
		}
	}
}

func mayHaveData(one member) bool {
	address := net.JoinHostPort(one.peer.Hostname(), emptyPort)
	connection, err := net.DialTimeout("tcp", address, timeout)
	if err != nil {
		return true
	}
	defer connection.Close()
	connection.SetDeadline(time.Now().Add(timeout))
	word, _ := io.ReadAll(io.LimitReader(connection, int64(len(emptyWord))))
	return string(word) != emptyWord
}

// join takes one step towards a new id. It returns the flags for the start, or the reason to try
// again. Each step follows from the list of members, so a crash between two steps does no harm.
func join(own member, others []member) ([]string, error) {
	members, err := list(others)
	if err != nil {
		return nil, fmt.Errorf("the other members have no quorum, and not all are empty: %w", err)
	}
	find := func(one member) int {
		return slices.IndexFunc(members, func(listed *etcdserverpb.Member) bool {
			return slices.Contains(listed.PeerURLs, one.peer.String())
		})
	}
	at := find(own)
	if at < 0 || len(members[at].ClientURLs) > 0 {
		err := ask(others, func(limited context.Context, client *clientv3.Client) (err error) {
			if at < 0 {
				_, err = client.MemberAdd(limited, []string{own.peer.String()})
			} else {
				_, err = client.MemberRemove(limited, members[at].ID)
			}
			return err
		})
		return nil, errors.Join(errors.New("it is getting a new id"), err)
	}
	// Only a founder has a name before its first start.
	if members[at].Name != "" {
		return nil, nil
	}
	var entries []string
	for _, one := range append([]member{own}, others...) {
		if find(one) >= 0 {
			entries = append(entries, one.name+"="+one.peer.String())
		}
	}
	os.Unsetenv("ETCD_INITIAL_CLUSTER")
	cluster := "--initial-cluster=" + strings.Join(entries, ",")
	return []string{cluster, "--initial-cluster-state=existing"}, nil
}

// flagsOfEmpty waits until this member can join the others, or until all members are empty.
func flagsOfEmpty(own member, others []member) []string {
	listener := must(net.Listen("tcp", ":"+emptyPort))
	go sayEmpty(listener)
	for slices.ContainsFunc(others, mayHaveData) {
		flags, err := join(own, others)
		if err == nil {
			listener.Close()
			return flags
		}
		log.Printf("this member is empty, and waits: %v", err)
		time.Sleep(time.Second)
	}
	// The other founders need the answer until there is a quorum.
	go func() {
		for _, err := list(others); err != nil; _, err = list(others) {
			time.Sleep(time.Second)
		}
		listener.Close()
	}()
	return nil
}

// flagsOfSurvivor runs the named member alone, on a copy of its files. The other members stay idle.
func flagsOfSurvivor(survivor string) []string {
	for survivor != setting("name") {
		log.Printf("this member is idle while %s runs alone", survivor)
		time.Sleep(time.Minute)
	}
	target := setting("data-dir") + "-salvaged"
	if err := salvage.Copy(setting("data-dir"), target); err != nil && !errors.Is(err, os.ErrExist) {
		log.Fatal(err)
	}
	os.Unsetenv("ETCD_DATA_DIR")
	return []string{"--data-dir=" + target, "--force-new-cluster"}
}

func main() {
	args := os.Args
	salvage.RunCommand(args)
	own, others := configured()
	isEmpty := !wal.Exist(filepath.Join(setting("data-dir"), "member", "wal"))
	if survivor := os.Getenv("SURVIVOR"); survivor != "" {
		args = append(args, flagsOfSurvivor(survivor)...)
	} else if isEmpty && own.name != "" && len(others) > 0 && setting("initial-cluster-state") == "" {
		args = append(args, flagsOfEmpty(own, others)...)
	}
	etcdmain.Main(args)
}
