// SPDX-License-Identifier: Apache-2.0

// peer runs one hashicorp/memberlist member. Like test/interop/member.c, it reads commands from stdin, one per line,
// and prints replies and events as JSON lines.
package main

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"log"
	"net"
	"os"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"
)

var (
	out        sync.Mutex
	meta       []byte
	broadcasts []*userMessage
	size       int // bytes of user state sent with every push/pull
	lock       sync.Mutex

	activeSpeaker *speaker // nil: a plain member that announces nothing
)

func emit(v map[string]any) {
	b, err := json.Marshal(v)
	if err != nil {
		log.Fatal(err)
	}
	out.Lock()
	defer out.Unlock()
	fmt.Println(string(b))
}

// userMessage is an application message that is gossiped `left` more times.
type userMessage struct {
	text []byte
	left int
}

type events struct{}

// notifyChange is called with the member list locked, so the election runs in another goroutine.
func notifyChange(event, name string) {
	emit(map[string]any{"event": event, "name": name})
	lock.Lock()
	defer lock.Unlock()
	if activeSpeaker != nil {
		go activeSpeaker.elect()
	}
}

func (events) NotifyJoin(n *memberlist.Node)  { notifyChange("join", n.Name) }
func (events) NotifyLeave(n *memberlist.Node) { notifyChange("leave", n.Name) }
func (events) NotifyUpdate(n *memberlist.Node) {
	emit(map[string]any{"event": "update", "name": n.Name})
}
func (events) NotifyConflict(a, b *memberlist.Node) {
	emit(map[string]any{"event": "conflict", "name": a.Name})
}

func (events) NodeMeta(int) []byte {
	lock.Lock()
	defer lock.Unlock()
	return meta
}
func (events) NotifyMsg(b []byte) { emit(map[string]any{"event": "user", "name": "", "bytes": len(b)}) }
func (events) GetBroadcasts(overhead, limit int) [][]byte {
	lock.Lock()
	defer lock.Unlock()
	var out [][]byte
	for _, r := range broadcasts {
		if r.left > 0 && overhead+len(r.text) <= limit {
			r.left--
			limit -= overhead + len(r.text)
			out = append(out, r.text)
		}
	}
	return out
}
func (events) LocalState(bool) []byte { return bytes.Repeat([]byte("s"), size) }
func (events) MergeRemoteState(b []byte, join bool) {
	emit(map[string]any{"event": "state", "name": "", "bytes": len(b)})
}

func keys(list string) [][]byte {
	var ks [][]byte
	for _, k := range strings.Split(list, ",") {
		b, err := hex.DecodeString(k)
		if err != nil {
			log.Fatal(err)
		}
		ks = append(ks, b)
	}
	return ks
}

// winner runs MetalLB's election among all alive and suspected members.
func winner(m *memberlist.Memberlist, ip string) string {
	var names []string
	for _, n := range m.Members() {
		names = append(names, n.Name)
	}
	sort.Slice(names, func(i, j int) bool {
		a, b := sha256.Sum256([]byte(names[i]+"#"+ip)), sha256.Sum256([]byte(names[j]+"#"+ip))
		return bytes.Compare(a[:], b[:]) < 0
	})
	return names[0]
}

func states(m *memberlist.Memberlist) []map[string]any {
	var l []map[string]any
	for _, n := range m.Members() {
		l = append(l, map[string]any{"name": n.Name, "addr": n.Addr.String(), "port": n.Port, "meta": string(n.Meta),
			"state": int(n.State), "vsn": []int{int(n.PMin), int(n.PMax), int(n.PCur), int(n.DMin), int(n.DMax), int(n.DCur)}})
	}
	return l
}

func rotate(m *memberlist.Memberlist, keyring *memberlist.Keyring, list string) error {
	want := keys(list)
	for _, k := range want {
		if err := keyring.AddKey(k); err != nil {
			return err
		}
	}
	if err := keyring.UseKey(want[0]); err != nil {
		return err
	}
	for _, have := range keyring.GetKeys() {
		keep := false
		for _, k := range want {
			keep = keep || bytes.Equal(k, have)
		}
		if !keep {
			if err := keyring.RemoveKey(have); err != nil {
				return err
			}
		}
	}
	return nil
}

// send sends a user message: to one member by UDP or TCP, or to all members by gossip.
func send(m *memberlist.Memberlist, how, name string, length int) error {
	text := bytes.Repeat([]byte("u"), length)
	if how == "gossip" {
		lock.Lock()
		broadcasts = append(broadcasts, &userMessage{text, 8})
		lock.Unlock()
		return nil
	}
	for _, n := range m.Members() {
		if n.Name == name && how == "stream" {
			return m.SendReliable(n, text)
		}
		if n.Name == name {
			return m.SendBestEffort(n, text)
		}
	}
	return fmt.Errorf("no such member")
}

func execute(m *memberlist.Memberlist, keyring *memberlist.Keyring, args []string) (map[string]any, error) {
	arg := ""
	if len(args) > 1 {
		arg = args[1]
	}
	switch args[0] {
	case "join":
		n, err := m.Join(args[1:])
		return map[string]any{"joined": n}, err
	case "members":
		return map[string]any{"members": states(m), "health": m.GetHealthScore()}, nil
	case "winner":
		return map[string]any{"winner": winner(m, arg)}, nil
	case "speak":
		s, err := newSpeaker(m, arg, args[2:])
		lock.Lock()
		activeSpeaker = s
		lock.Unlock()
		if err == nil {
			s.elect() // covers membership changes during the setup
		}
		return map[string]any{}, err
	case "leave":
		if activeSpeaker != nil {
			activeSpeaker.freeze()
		}
		return map[string]any{"left": true}, m.Leave(time.Second)
	case "meta":
		lock.Lock()
		meta = []byte(arg)
		lock.Unlock()
		return map[string]any{"meta": len(arg)}, m.UpdateNode(time.Second)
	case "send": // arguments: transport, recipient, size in bytes
		n, err := strconv.Atoi(args[3])
		if err == nil {
			err = send(m, arg, args[2], n)
		}
		return nil, err
	case "keys":
		return map[string]any{"keys": true}, rotate(m, keyring, arg)
	}
	return nil, fmt.Errorf("no such order")
}

func main() {
	c := memberlist.DefaultLANConfig()
	key := flag.String("key", "", "keys in hex; the first is the primary key")
	flag.StringVar(&c.Name, "name", "", "")
	flag.StringVar(&c.BindAddr, "addr", "", "")
	flag.IntVar(&c.BindPort, "port", 7946, "")
	flag.StringVar(&c.Label, "label", "", "")
	flag.BoolVar(&c.EnableCompression, "compress", true, "")
	start := flag.String("meta", "", "")
	usual := flag.Bool("usual-timing", false, "use memberlist's default timing instead of the fast test timing")
	protocol := flag.Int("protocol", 2, "")
	flag.IntVar(&size, "state", 0, "bytes of state with a push/pull")
	flag.Parse()
	meta = []byte(*start)
	c.AdvertisePort = c.BindPort
	c.ProtocolVersion = uint8(*protocol)
	if !*usual {
		c.ProbeInterval, c.ProbeTimeout = 200*time.Millisecond, 100*time.Millisecond
		c.GossipInterval, c.GossipToTheDeadTime = 50*time.Millisecond, 5*time.Second
		c.PushPullInterval, c.TCPTimeout = 2*time.Second, 2*time.Second
	}
	c.Events, c.Conflict, c.Delegate = events{}, events{}, events{}
	c.Logger = log.New(os.Stderr, "", log.Lmicroseconds)
	var keyring *memberlist.Keyring
	if *key != "" {
		ks := keys(*key)
		var err error
		if keyring, err = memberlist.NewKeyring(ks, ks[0]); err != nil {
			log.Fatal(err)
		}
		c.Keyring = keyring
	}
	if net.ParseIP(c.BindAddr) == nil {
		log.Fatal("--addr is needed")
	}
	m, err := memberlist.Create(c)
	if err != nil {
		log.Fatal(err)
	}
	emit(map[string]any{"ready": true})
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		args := strings.Fields(lines.Text())
		if len(args) == 0 {
			continue
		}
		ret, err := execute(m, keyring, args)
		if ret == nil {
			ret = map[string]any{}
		}
		if err != nil {
			ret["error"] = err.Error()
		}
		ret["answer"] = args[0]
		emit(ret)
	}
}
