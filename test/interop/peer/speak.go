// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"log"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/memberlist"
)

// speaker imitates an upstream MetalLB speaker on the LAN. It announces and answers ARP for exactly the IPs that this node
// wins in the election, as soon as it sees a membership change. It keeps answering while it leaves, until the process exits.
type speaker struct {
	sync.Mutex
	m       *memberlist.Memberlist
	ips     []netip.Addr
	owned   map[netip.Addr]bool
	fd, dev int
	mac     net.HardwareAddr
	frozen  bool
}

const etherARP = 0x0806

var broadcast = net.HardwareAddr{0xff, 0xff, 0xff, 0xff, 0xff, 0xff}

func newSpeaker(m *memberlist.Memberlist, device string, ips []string) (*speaker, error) {
	i, err := net.InterfaceByName(device)
	if err != nil {
		return nil, err
	}
	fd, err := syscall.Socket(syscall.AF_PACKET, syscall.SOCK_RAW|syscall.SOCK_CLOEXEC, etherARP>>8|etherARP&0xff<<8)
	if err != nil {
		return nil, err
	}
	s := &speaker{m: m, owned: map[netip.Addr]bool{}, fd: fd, dev: i.Index, mac: i.HardwareAddr}
	for _, ip := range ips {
		a, err := netip.ParseAddr(ip)
		if err != nil {
			return nil, err
		}
		s.ips = append(s.ips, a)
	}
	if err := syscall.Bind(fd, &syscall.SockaddrLinklayer{Protocol: etherARP>>8 | etherARP&0xff<<8, Ifindex: i.Index}); err != nil {
		return nil, err
	}
	go s.answer()
	s.elect()
	return s, nil
}

// elect recomputes the owned IPs. It is called after each membership event.
func (s *speaker) elect() {
	s.Lock()
	defer s.Unlock()
	if s.frozen {
		return
	}
	for _, ip := range s.ips {
		won := winner(s.m, ip.String()) == s.m.LocalNode().Name
		if won && !s.owned[ip] {
			go s.announce(ip)
		}
		s.owned[ip] = won
	}
}

func (s *speaker) freeze() {
	s.Lock()
	s.frozen = true
	s.Unlock()
}

func (s *speaker) owns(ip netip.Addr) bool {
	s.Lock()
	defer s.Unlock()
	return s.owned[ip]
}

func (s *speaker) send(op byte, to, target net.HardwareAddr, sender, targetIP netip.Addr) {
	f := append(append(append([]byte{}, to...), s.mac...), 8, 6, 0, 1, 8, 0, 6, 4, 0, op)
	f = append(append(f, s.mac...), sender.AsSlice()...)
	f = append(append(f, target...), targetIP.AsSlice()...)
	if err := syscall.Sendto(s.fd, f, 0, &syscall.SockaddrLinklayer{Ifindex: s.dev, Halen: 6}); err != nil {
		log.Print(err)
	}
}

// announce sends a gratuitous ARP request and reply now, and every 1.1 s for five seconds.
func (s *speaker) announce(ip netip.Addr) {
	for end := time.Now().Add(5 * time.Second); s.owns(ip) && time.Now().Before(end); time.Sleep(1100 * time.Millisecond) {
		s.send(1, broadcast, broadcast, ip, ip)
		s.send(2, broadcast, broadcast, ip, ip)
	}
}

func (s *speaker) answer() {
	for f := make([]byte, 128); ; {
		n, _, err := syscall.Recvfrom(s.fd, f, 0)
		if err != nil {
			log.Print(err)
			continue
		}
		to := net.HardwareAddr(f[:6])
		if n < 42 || f[21] != 1 || f[20] != 0 || (!bytes.Equal(to, broadcast) && !bytes.Equal(to, s.mac)) {
			continue
		}
		if ip := netip.AddrFrom4([4]byte(f[38:42])); s.owns(ip) {
			requester := net.HardwareAddr(bytes.Clone(f[22:28]))
			s.send(2, requester, requester, ip, netip.AddrFrom4([4]byte(f[28:32])))
		}
	}
}
