//go:build linux

// A router between TUN devices that delays, limits and drops IP packets, for kernels without netem.
//
// "router N" creates wan1 to wanN, prints "ready", and forwards packets for 10.77.0.I to wanI. Each line on stdin is a
// JSON matrix of shapes, by sender and recipient, and is answered with "ready". It exits when stdin ends.
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"math/rand"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"
	"unsafe"
)

// A link drops the packets that would wait for longer than this, as a router with a full buffer does.
const maxQueueTime = 200 * time.Millisecond

// The conditions of one direction of a link. Zero means no delay, no limit and no loss.
type shape struct{ DelayMs, MbitPerSecond, Loss float64 }

type packet struct {
	bytes []byte
	due   time.Time
}

var shapes atomic.Pointer[[][]shape]

func main() {
	count, err := strconv.Atoi(os.Args[1])
	check(err)
	devices := make([]*os.File, count)
	for i := range devices {
		devices[i] = openTun(fmt.Sprintf("wan%d", i+1))
	}
	for input, isStarted := json.NewDecoder(os.Stdin), false; ; isStarted = true {
		fmt.Println("ready")
		var next [][]shape
		if input.Decode(&next) != nil {
			return
		}
		shapes.Store(&next)
		for i := 0; i < count && !isStarted; i++ {
			go route(i, devices)
		}
	}
}

func openTun(name string) *os.File {
	fd, err := syscall.Open("/dev/net/tun", syscall.O_RDWR|syscall.O_NONBLOCK, 0)
	check(err)
	request := struct {
		name  [16]byte
		flags uint16
		_     [22]byte
	}{flags: syscall.IFF_TUN | syscall.IFF_NO_PI}
	copy(request.name[:], name)
	if _, _, errno := syscall.Syscall(syscall.SYS_IOCTL, uintptr(fd), syscall.TUNSETIFF, uintptr(unsafe.Pointer(&request))); errno != 0 {
		check(errno)
	}
	return os.NewFile(uintptr(fd), name)
}

// route forwards the packets that one device sends.
func route(from int, devices []*os.File) {
	queues := make([]chan packet, len(devices))
	for to := range queues {
		queues[to] = make(chan packet, 1<<16)
		go deliver(queues[to], devices[to])
	}
	idleAt := make([]time.Time, len(devices))
	for buffer := make([]byte, 1<<16); ; {
		length, err := devices[from].Read(buffer)
		check(err)
		to := int(buffer[19]) - 1
		if length < 20 || buffer[0]>>4 != 4 || to < 0 || to >= len(devices) {
			continue
		}
		link, now := (*shapes.Load())[from][to], time.Now()
		if idleAt[to].Before(now) {
			idleAt[to] = now
		}
		if idleAt[to].Sub(now) > maxQueueTime || rand.Float64() < link.Loss {
			continue
		}
		if link.MbitPerSecond > 0 {
			idleAt[to] = idleAt[to].Add(time.Duration(8000 * float64(length) / link.MbitPerSecond))
		}
		queues[to] <- packet{append([]byte(nil), buffer[:length]...), idleAt[to].Add(time.Duration(link.DelayMs * 1e6))}
	}
}

func deliver(queue chan packet, device *os.File) {
	for next := range queue {
		time.Sleep(time.Until(next.due))
		// A device that is down rejects the packet, which is then lost.
		_, _ = device.Write(next.bytes)
	}
}

func check(err error) {
	if err != nil {
		log.Fatal("router: ", err)
	}
}
