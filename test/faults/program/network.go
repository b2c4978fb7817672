package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"os"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// Each machine has a TUN device: packets that the machine sends are read here, and packets that are
// written here reach the machine. The address of machine N, counted from 1, ends in N. The first
// machine runs the clients of the database; their connections are not encrypted.
//
// Commands on the standard input, one per line:
//
//	link FROM TO DELAY-MS LOSS-PERCENT PORT   changes one direction between two machines
//	report                                    prints a line of counters: see report()
//
// Unless PORT is 0, only packets from or to that TCP port are lost.
const packetBytesMax = 65_536

type network struct {
	devices []*os.File
	links   [][]*link
	marker  []byte
	// Bytes that the network carried between machines, without those of clients.
	carried atomic.Int64
	// Packets with the marker.
	fromClients, betweenOthers atomic.Int64
}

type delayed struct {
	packet []byte
	due    time.Time
}

// One direction between two machines.
type link struct {
	delayMs, lossPercent atomic.Int64
	port                 atomic.Int64
	waiting              atomic.Int64
	queue                chan delayed
}

func openDevice(name string) (*os.File, error) {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	// struct ifreq: the name, then the flags.
	var request [40]byte
	copy(request[:15], name)
	*(*uint16)(unsafe.Pointer(&request[16])) = syscall.IFF_TUN | syscall.IFF_NO_PI
	at := uintptr(unsafe.Pointer(&request))
	if _, _, code := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, at); code != 0 {
		return nil, fmt.Errorf("device %s: %w", name, code)
	}
	return os.NewFile(uintptr(fd), name), nil
}

func runNetwork(marker []byte, machines []string) error {
	n := &network{marker: marker}
	for _, name := range machines {
		device, err := openDevice(name)
		if err != nil {
			return err
		}
		n.devices = append(n.devices, device)
	}
	for range machines {
		row := make([]*link, len(machines))
		for to := range row {
			row[to] = &link{queue: make(chan delayed, 1000)}
			go row[to].deliver(n.devices[to])
		}
		n.links = append(n.links, row)
	}
	for from := range machines {
		go n.carry(from)
	}
	fmt.Println("ready")
	return n.obey()
}

func (n *network) obey() error {
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var from, to int
		var delayMs, lossPercent, port int64
		if lines.Text() == "report" {
			n.report()
			continue
		}
		const format = "link %d %d %d %d %d"
		_, err := fmt.Sscanf(lines.Text(), format, &from, &to, &delayMs, &lossPercent, &port)
		if err != nil {
			return fmt.Errorf("%q: %w", lines.Text(), err)
		}
		changed := n.links[from-1][to-1]
		changed.port.Store(port)
		changed.delayMs.Store(delayMs)
		changed.lossPercent.Store(lossPercent)
	}
	return lines.Err()
}

func (n *network) report() {
	fmt.Printf("{\"carriedBytes\":%d,\"fromClients\":%d,\"betweenOthers\":%d}\n",
		n.carried.Load(), n.fromClients.Load(), n.betweenOthers.Load())
}

// Reads all packets that a machine sends.
func (n *network) carry(from int) {
	buffer := make([]byte, packetBytesMax)
	for {
		size, err := n.devices[from].Read(buffer)
		if err != nil {
			// The device is not up yet.
			time.Sleep(10 * time.Millisecond)
			continue
		}
		packet := buffer[:size]
		// An IPv4 header has 20 bytes; the last four are the destination. The two ports follow.
		if size < 24 || packet[0]>>4 != 4 {
			continue
		}
		to := int(packet[19]) - 1
		if to < 0 || to >= len(n.devices) {
			continue
		}
		n.inspect(packet, from == 0 || to == 0)
		n.links[from][to].send(packet, n.devices[to])
	}
}

// A marker on the boundary of two packets is not found. There are thousands of them.
func (n *network) inspect(packet []byte, isClient bool) {
	if !isClient {
		n.carried.Add(int64(len(packet)))
	}
	if !bytes.Contains(packet, n.marker) {
		return
	}
	if isClient {
		n.fromClients.Add(1)
	} else {
		n.betweenOthers.Add(1)
	}
}

func (l *link) send(packet []byte, to *os.File) {
	port, read := uint16(l.port.Load()), binary.BigEndian.Uint16
	isAffected := port == 0 || port == read(packet[20:]) || port == read(packet[22:])
	if isAffected && l.lossPercent.Load() > rand.Int64N(100) {
		return
	}
	delayMs := l.delayMs.Load()
	if delayMs == 0 && l.waiting.Load() == 0 {
		// An error means that the device is down; then the packet is lost.
		_, _ = to.Write(packet)
		return
	}
	l.waiting.Add(1)
	due := time.Now().Add(time.Duration(delayMs) * time.Millisecond)
	select {
	case l.queue <- delayed{bytes.Clone(packet), due}:
	default:
		l.waiting.Add(-1)
	}
}

func (l *link) deliver(to *os.File) {
	for one := range l.queue {
		time.Sleep(time.Until(one.due))
		_, _ = to.Write(one.packet)
		l.waiting.Add(-1)
	}
}
