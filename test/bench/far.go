package main

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// The addresses in the header of an IPv4 packet.
const (
	sourceAt      = 12
	destinationAt = 16
	addressesEnd  = 20
)

// runFar makes this host appear once more behind a TUN device, far away. Each packet comes back late, with its
// addresses swapped, which keeps its checksums. Unlike with a proxy, TCP's windows then span the round trip.
func runFar(args []string) error {
	flags := flag.NewFlagSet("far", flag.ExitOnError)
	device := flags.String("device", "", "the name of a TUN device")
	delay := flags.Duration("delay", 50*time.Millisecond, "of each direction")
	if err := flags.Parse(args); err != nil {
		return err
	}
	tun, err := attachTun(*device)
	if err != nil {
		return fmt.Errorf("TUN device %q: %w", *device, err)
	}
	type packet struct {
		data []byte
		due  time.Time
	}
	packets := make(chan packet, 1<<16)
	go func() {
		for p := range packets {
			time.Sleep(time.Until(p.due))
			_, _ = tun.Write(p.data) // what cannot be delivered is lost, as on a wire
		}
	}()
	buffer := make([]byte, 1<<16)
	for {
		size, err := tun.Read(buffer)
		if err != nil {
			return err
		}
		if size < addressesEnd || buffer[0]>>4 != 4 {
			continue
		}
		data := slices.Clone(buffer[:size])
		copy(data[sourceAt:], buffer[destinationAt:addressesEnd])
		copy(data[destinationAt:], buffer[sourceAt:destinationAt])
		packets <- packet{data: data, due: time.Now().Add(*delay)}
	}
}

func attachTun(name string) (*os.File, error) {
	req, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	req.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, req); err != nil {
		_ = unix.Close(fd) // nothing was written
		return nil, err
	}
	return os.NewFile(uintptr(fd), "/dev/net/tun"), nil
}
