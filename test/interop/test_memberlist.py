# SPDX-License-Identifier: Apache-2.0
"""Members by memberlist 0.5.1 and ours in one ring. Where nothing else is said the probe interval is 200 ms, so a member
that dies is suspected within a second and declared dead one to five seconds later."""
from __future__ import annotations

import hashlib
import os
import random
import signal
import string
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

from test.interop.memberlist import Member, Ring, until

K32, K16, OTHER = "6b" * 32, "0123456789abcdef" * 2, "6f" * 32
METALLB_KEY = "41414543417751464267634943516f4c4441304f4477e3b0c44298fc1c149afb"  # of AAECAwQFBgcICQoLDA0ODw
VSN = [1, 5, 2, 0, 0, 0]
DECRYPTION = 'metallb_memberlist_dropped_total{reason="decryption"}'
STREAM_DROPS = 'metallb_memberlist_dropped_total{reason="stream"}'
SUSPICIONS = "metallb_memberlist_suspicions_total"

WAYS = {
    "plain": {},
    "ours-uncompressed": {"c": {"compress": "false"}},
    "theirs-uncompressed": {"go": {"compress": "false"}},
    "aes256": {"both": {"key": K32}},
    "aes128": {"both": {"key": K16}},
    "metallb": {"both": {"key": METALLB_KEY}},
    "label": {"both": {"label": "lab1"}},
    "label-aes256": {"both": {"label": "lab1", "key": K32}},
}


def pair(ring: Ring, way: dict | None = None, family: int = 4) -> tuple[Member, Member]:
    way = way or {}
    both = way.get("both", {})
    c = ring.start("c", "c1", family=family, **both, **way.get("c", {}))
    go = ring.start("go", "go1", family=family, **both, **way.get("go", {}))
    return c, go


def steady(*members: Member) -> None:
    """Nobody was suspected and nobody feels unwell."""
    for m in members:
        assert m.order("members")["health"] == 0, m.name
        assert not m.events("leave"), m.name
        if m.kind == "c":
            assert m.metric(SUSPICIONS) == 0 and m.metric(DECRYPTION) == 0
        else:
            assert "Suspect" not in m.log and "ERR" not in m.log, m.log


@pytest.mark.gate
def test_they_come_and_go(ring: Ring) -> None:
    """As speakers of MetalLB do, in their own time: who has left answers pings all the same, so it is gone by its word alone."""
    c, go = pair(ring, {"both": {"key": METALLB_KEY, "usual_timing": "true"}})
    assert go.join(c) == {"joined": 1, "answer": "join"}
    c.sees("c1", "go1")
    go.sees("c1", "go1")
    go.order("leave")
    c.sees("c1")
    c.stop()


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("who", ["we-join", "they-join"])
def test_join(ring: Ring, way: str, who: str) -> None:
    c, go = pair(ring, WAYS[way])
    if who == "we-join":
        c.join(go)
    else:
        assert go.join(c) == {"joined": 1, "answer": "join"}
    c.sees("c1", "go1")
    go.sees("c1", "go1")
    assert go.members()["c1"]["vsn"] == VSN and c.members()["go1"]["vsn"] == VSN
    assert go.members()["c1"]["addr"] == c.addr and c.members()["go1"]["addr"] == go.addr
    time.sleep(1.5)  # several probes each way
    steady(c, go)


@pytest.mark.parametrize("era", ["before", "now"])
@pytest.mark.parametrize("who", ["we-join", "they-join"])
def test_both_keys_of_a_secret(ring: Ring, era: str, who: str) -> None:
    """MetalLB 0.16.2 makes another key of it. Such a peer refuses our first word, and understands the second."""
    secret = "AAECAwQFBgcICQoLDA0ODw"
    key = METALLB_KEY if era == "before" else hashlib.sha256(secret.encode()).hexdigest()
    c, go = pair(ring, {"c": {"key": f"secret:{secret}"}, "go": {"key": key}})
    go2 = ring.start("go", "go2", key=key)
    go2.join(go)
    go2.sees("go1", "go2")
    if who == "we-join":
        c.join(go)
    else:
        assert go.join(c) == {"joined": 1, "answer": "join"}
    for m in (c, go, go2):
        m.sees("c1", "go1", "go2")
    time.sleep(1)
    said = go.log_path.stat().st_size
    time.sleep(1.5)  # several probes each way
    assert c.metric(SUSPICIONS) == 0 and c.metric(DECRYPTION) == 0
    for m in (c, go, go2):
        assert m.order("members")["health"] == 0 and not m.events("leave") and "Suspect" not in m.log, m.log
    assert b"ERR" not in go.log_path.read_bytes()[said:], "whatever we say now it understands"


def test_ipv6(ring: Ring) -> None:
    c, go = pair(ring, WAYS["aes256"], family=6)
    go2 = ring.start("go", "go2", family=6, key=K32)
    c.join(go)
    go2.join(c)
    for m in (c, go, go2):
        m.sees("c1", "go1", "go2")
    assert go.members()["c1"]["addr"] == c.addr
    time.sleep(1)
    steady(c, go, go2)
    go2.kill()
    c.sees("c1", "go1")


@pytest.mark.parametrize("n", [0, 40, 300, 512])
def test_meta(ring: Ring, n: int) -> None:
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    c.sees("c1", "go1")
    ours, ours2, their = "o" * n, "p" * n, "t" * n
    for text in (ours, ours2):
        c.order("meta", text)
        until("our meta arrives", lambda text=text: go.members()["c1"]["meta"] == text)
    go.order("meta", their)
    until("their meta arrives", lambda: c.members()["go1"]["meta"] == their)
    if n:
        until("both updates are said", lambda: len(go.events("update", "c1")) == 2)
        assert len(c.events("update", "go1")) == 1


def test_meta_at_the_start(ring: Ring) -> None:
    c = ring.start("c", "c1", meta="links")
    go = ring.start("go", "go1", meta="rack-7")
    go.join(c)
    go.sees("c1", "go1")
    assert go.members()["c1"]["meta"] == "links"
    until("theirs", lambda: c.members().get("go1", {}).get("meta") == "rack-7")


# ---- ends ----


def test_we_leave(ring: Ring) -> None:
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    begun = time.monotonic()
    assert c.order("leave")["left"]
    until("they say so", lambda: go.events("leave", "c1"))
    assert time.monotonic() - begun < 5, "a leave is not a death that has to be found out"
    assert "Suspect" not in go.log
    go.sees("go1")


def test_they_leave(ring: Ring) -> None:
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    assert go.order("leave") == {"left": True, "answer": "leave"}
    until("we say so", lambda: c.events("leave", "go1"))
    assert c.metric(SUSPICIONS) == 0
    assert c.metric('metallb_memberlist_members{state="dead"}') == 0
    c.sees("c1")


def test_we_die(ring: Ring) -> None:
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    c.kill()
    until("they notice", lambda: go.events("leave", "c1"))
    assert "Suspect c1" in go.log
    go.sees("go1")


def test_they_die(ring: Ring) -> None:
    c, go = pair(ring)
    others = [ring.start("go", f"go{i}") for i in (2, 3)]
    for m in (go, *others):
        m.join(c)
    c.sees("c1", "go1", "go2", "go3")
    go.kill()
    c.sees("c1", "go2", "go3")
    assert c.events("suspected", "go1") and len(c.events("leave", "go1")) == 1
    for m in others:
        m.sees("c1", "go2", "go3")


@pytest.mark.parametrize("how", ["leave", "kill"])
def test_we_restart(ring: Ring, how: str) -> None:
    """Our incarnation begins at 1 again; what they remember of us is contradicted by a higher one."""
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    for text in ("a", "b", "c"):  # several incarnations
        c.order("meta", text)
        until("they know", lambda text=text: go.members()["c1"]["meta"] == text)
    if how == "leave":
        c.order("leave")
    c.kill()
    go.sees("go1")
    c2 = ring.start("c", "c1", addr=c.addr)
    c2.join(go)
    go.sees("c1", "go1")
    c2.sees("c1", "go1")
    assert c2.events("refuted") and c2.members()["c1"]["incarnation"] > 4


def test_they_restart(ring: Ring) -> None:
    c, go = pair(ring)
    go.join(c)
    c.sees("c1", "go1")
    go.kill()
    c.sees("c1")
    go2 = ring.start("go", "go1", addr=go.addr)
    go2.join(c)
    c.sees("c1", "go1")
    go2.sees("c1", "go1")


def test_we_pause(ring: Ring) -> None:
    c, go = pair(ring)
    third = ring.start("go", "go2")
    for m in (go, third):
        m.join(c)
    go.sees("c1", "go1", "go2")
    c.signal(signal.SIGSTOP)
    until("they suspect us", lambda: "Suspect c1" in go.log + third.log)
    c.signal(signal.SIGCONT)
    until("we contradict", lambda: c.events("refuted"))
    c.sees("c1", "go1", "go2")
    assert not go.events("leave") and not third.events("leave")


# ---- networks ----


def test_udp_blocked(ring: Ring) -> None:
    """TCP alone keeps a member in the ring, theirs and ours."""
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    ring.cut(f"ip daddr {c.addr} meta l4proto udp")
    ring.cut(f"ip saddr {c.addr} meta l4proto udp")
    until("they say so", lambda: "over TCP but UDP probes failed" in go.log)
    tcp = 'metallb_memberlist_messages_total{direction="in",type="ack"}'
    until("our pings over TCP are answered", lambda: c.metric(tcp) >= 3)
    time.sleep(2)
    assert not c.events("leave") and not go.events("leave")
    c.sees("c1", "go1")


def test_indirect(ring: Ring) -> None:
    """A path between two is cut, a third one reaches both: whoever is of which kind, nobody dies, and our nacks keep those
    well who probe a dead one."""
    kinds = {"c1": "c", "c2": "c", "go1": "go", "go2": "go"}
    ms = {n: ring.start(k, n) for n, k in kinds.items()}
    for m in list(ms.values())[1:]:
        m.join(ms["c1"])
    for m in ms.values():
        m.sees(*kinds)
    for a, b in (("c1", "go1"), ("go2", "c2")):
        ring.cut(f"ip saddr {ms[a].addr} ip daddr {ms[b].addr}")
        ring.cut(f"ip saddr {ms[b].addr} ip daddr {ms[a].addr}")
    time.sleep(4)
    for m in ms.values():
        m.sees(*kinds)
        assert not m.events("leave"), m.name
    ring.heal()


def test_partition_heals(ring: Ring) -> None:
    """Halves forget each other and find back, without being told to."""
    names = ["c1", "c2", "go1", "go2"]
    ms = {n: ring.start(n.rstrip("12"), n) for n in names}
    for m in list(ms.values())[1:]:
        m.join(ms["c1"])
    ms["c1"].join(*list(ms.values())[1:])  # peers are known to ours, as from the API
    for m in ms.values():
        m.sees(*names)
    left, right = ("c1", "go1"), ("c2", "go2")
    for a in left:
        for b in right:
            ring.cut(f"ip saddr {ms[a].addr} ip daddr {ms[b].addr}")
            ring.cut(f"ip saddr {ms[b].addr} ip daddr {ms[a].addr}")
    for half in (left, right):
        for n in half:
            ms[n].sees(*half)
    ring.heal()
    for m in ms.values():
        m.sees(*names)


def test_loss(ring: Ring) -> None:
    """30% of the datagrams are lost: whoever was suspected contradicts in time."""
    names = ["c1", "c2", "go1", "go2"]
    ms = [ring.start(n.rstrip("12"), n) for n in names]
    for m in ms[1:]:
        m.join(ms[0])
    for m in ms:
        m.sees(*names)
    ring.cut("meta l4proto udp numgen random mod 100 < 30")
    time.sleep(6)
    ring.heal()
    for m in ms:
        m.sees(*names)
        assert not m.events("leave"), m.name


# ---- keys, labels, names ----


@pytest.mark.parametrize("ours,theirs", [(K32, OTHER), (K32, ""), ("", K32)], ids=["another", "we-only", "they-only"])
def test_wrong_key(ring: Ring, ours: str, theirs: str) -> None:
    c = ring.start("c", "c1", **({"key": ours} if ours else {}))
    go = ring.start("go", "go1", **({"key": theirs} if theirs else {}))
    c.join(go)
    c.wait(lambda m: "warning" in m)
    answer = go.join(c)
    assert answer["joined"] == 0 and answer["error"]
    if not theirs:  # what we answer is encrypted, too
        assert "Remote state is encrypted and encryption is not configured" in answer["error"]
    assert list(c.members()) == ["c1"] and list(go.members()) == ["go1"]
    assert c.metric(STREAM_DROPS) >= 1


@pytest.mark.parametrize("ours,theirs", [("lab1", "lab2"), ("lab1", ""), ("", "lab1")])
def test_wrong_label(ring: Ring, ours: str, theirs: str) -> None:
    c = ring.start("c", "c1", label=ours)
    go = ring.start("go", "go1", label=theirs)
    c.join(go)
    answer = go.join(c)
    assert answer["joined"] == 0 and "remote error" not in answer["error"], "a stranger is not answered"
    until("we have seen it", lambda: c.metric(STREAM_DROPS) >= 1)
    assert list(c.members()) == ["c1"] and list(go.members()) == ["go1"]


def test_key_rotation(ring: Ring) -> None:
    """Add everywhere, use everywhere, remove everywhere, while the ring lives."""
    names = ["c1", "c2", "go1", "go2"]
    ms = [ring.start(n.rstrip("12"), n, key=K32) for n in names]
    for m in ms[1:]:
        m.join(ms[0])
    for m in ms:
        m.sees(*names)
    for ring_of_keys in (f"{K32},{OTHER}", f"{OTHER},{K32}", OTHER):
        for m in ms:
            m.order("keys", ring_of_keys)
            time.sleep(0.3)
    time.sleep(1)
    for m in ms:
        m.sees(*names)
    steady(*ms)
    late = ring.start("go", "go3", key=OTHER)
    late.join(ms[0])
    late.sees(*names, "go3")


def test_name_conflict(ring: Ring) -> None:
    """A name that lives keeps its address, whoever claims it; once it has left, another address may have it."""
    c, go = pair(ring)
    c.join(go)
    go.sees("c1", "go1")
    for kind in ("c", "go"):
        thief = ring.start(kind, "c1")
        thief.join(go)
        until("they say so", lambda: go.events("conflict", "c1"))
        assert go.members()["c1"]["addr"] == c.addr
        thief.kill()
    thief = ring.start("go", "go1")
    thief.join(c)
    until("we say so", lambda: c.events("conflict", "go1"))
    assert c.members()["go1"]["addr"] == go.addr
    thief.kill()
    go.order("leave")
    until("left", lambda: c.events("leave", "go1"))
    heir = ring.start("go", "go1")
    heir.join(c)
    until("the heir is in", lambda: c.members().get("go1", {}).get("addr") == heir.addr)


# ---- what else a member has to do with ----


@pytest.mark.parametrize("kind", ["c", "go"])
def test_forgotten_names(ring: Ring, kind: str) -> None:
    """Who is dead keeps its address; once it is forgotten, another member may have the name, at another address and with an
    incarnation that begins again. Both kinds forget."""
    watchers = [ring.start("c", "c1"), ring.start("go", "go1")]
    watchers[0].join(watchers[1])
    first = ring.start(kind, "x")
    first.join(watchers[1])
    for m in watchers:
        m.sees("c1", "go1", "x")
    first.kill()
    for m in watchers:
        m.sees("c1", "go1")
    dead = 'metallb_memberlist_members{state="dead"}'
    until("we remember it", lambda: watchers[0].metric(dead) == 1)
    until("we have forgotten it", lambda: watchers[0].metric(dead) == 0)
    time.sleep(2)  # they may be a round of probes later
    heir = ring.start(kind, "x")
    heir.join(watchers[1])
    for m in watchers:
        m.sees("c1", "go1", "x")
        assert m.members()["x"]["addr"] == heir.addr and not m.events("conflict"), m.name


def test_messages_of_others(ring: Ring) -> None:
    """Applications of theirs send messages and state of their own through the ring. We have no use for them; they count, and
    nothing breaks by them."""
    c = ring.start("c", "c1", key=K32)
    go = ring.start("go", "go1", key=K32, state="40000")
    go2 = ring.start("go", "go2", key=K32, state="1")
    c.join(go)
    go2.join(c)
    for m in (c, go, go2):
        m.sees("c1", "go1", "go2")
    user = 'metallb_memberlist_messages_total{direction="in",type="user"}'
    for i, how in enumerate(("datagram", "gossip"), 1):
        for n in (1, 200, 1000):
            assert "error" not in go.order("send", how, "c1", str(n))
        until(f"messages by {how} are counted", lambda i=i: c.metric(user) >= 3 * i)
    until("they hear each other", lambda: {m["bytes"] for m in go2.events("user")} == {1, 200, 1000})
    for n in (0, 1, 200, 70000):
        go.order("send", "stream", "c1", str(n))  # we may hang up before it was said
    until("a push/pull with their state later", lambda: len(go2.events("state")) >= 2)
    assert "bytes" in go.events("state")[0] and go.events("state")[0]["bytes"] in (0, 1)
    steady(c)
    for m in (c, go, go2):
        m.sees("c1", "go1", "go2")
        assert not m.events("leave"), m.name


def test_an_address_of_sixteen_bytes(ring: Ring) -> None:
    """Who listens everywhere tells its IPv4 address in IPv6's form. We pass it on as it came, or others would see two of a name."""
    for words in ("link add priv0 type veth peer name priv1", "link set priv0 up", "link set priv1 up"):
        ring.run("ip", *words.split())
    ring.run("ip", "addr", "add", "10.9.0.1/24", "dev", "priv0")
    everywhere = ring.start("go", "go0", addr="0.0.0.0", port="7950")
    everywhere.addr = "10.9.0.1"
    c = ring.start("c", "c1")
    others = [ring.start("go", f"go{i}") for i in (1, 2)]
    c.order("join", "10.9.0.1:7950")
    c.sees("c1", "go0")
    for go in others:  # they know it from us alone
        go.join(c)
    for m in (everywhere, c, *others):
        m.sees("c1", "go0", "go1", "go2")
    time.sleep(3)  # push/pulls between all
    for m in (everywhere, *others):
        assert not m.events("conflict") and "onflict" not in m.log, m.log
    assert not c.events("conflict")
    assert c.members()["go0"]["addr"].removeprefix("::ffff:") == "10.9.0.1"
    ring.run("ip", "link", "delete", "priv0")


def test_the_old_envelope(ring: Ring) -> None:
    """A member of protocol 1 pads what it encrypts, and takes every port to be its own."""
    c = ring.start("c", "c1", key=K32)
    go = ring.start("go", "go1", key=K32, protocol="1")
    c.join(go)
    for m in (c, go):
        m.sees("c1", "go1")
    assert c.members()["go1"]["vsn"] == [1, 5, 1, 0, 0, 0]
    c.order("meta", "links")
    until("our meta arrives", lambda: go.members()["c1"]["meta"] == "links")
    time.sleep(1.5)
    steady(c, go)


def test_datagrams_stay_small(ring: Ring) -> None:
    """Twenty of ours with metas of 500 bytes: what they gossip fits, and arrives."""
    rng = random.Random(1)  # what repeats itself would be compressed
    metas = ["".join(rng.choices(string.ascii_letters + string.digits, k=500)) for _ in range(40)]
    first, second = ({f"c{i}": text for i, text in enumerate(part)} for part in (metas[:20], metas[20:]))
    with ring.sniff() as sizes:
        ms = [ring.start("c", name, meta=text) for name, text in first.items()]
        go = ring.start("go", "go1")
        for m in (*ms[1:], go):
            m.join(ms[0])
        for m in ms:
            m.sees(*first, "go1")
        known = {**first, "go1": ""}
        until("theirs knows all metas", lambda: {n: m["meta"] for n, m in go.members().items()} == known)
        for m in ms:
            m.order("meta", second[m.name])
        known |= second
        until("and the next ones", lambda: {n: m["meta"] for n, m in go.members().items()} == known)
    assert len(sizes) > 200 and 1000 < max(sizes) <= 1400 + 5, (len(sizes), max(sizes, default=0))


def test_names_come_and_go(ring: Ring, checked: str) -> None:
    """A hundred of them, each once: lists stay small, and nothing is lost in memory (ours is built with AddressSanitizer)."""
    c = ring.start("c", "c1", program=checked)
    go = ring.start("go", "go1")
    c.join(go)
    go.sees("c1", "go1")
    for first in range(0, 100, 20):
        guests = [ring.start("go" if i % 5 == 0 else "c", f"x{i}") for i in range(first, first + 20)]
        for g in guests:
            g.join(c)
        until("the guests are in", lambda: len(c.members()) == 22)
        with ThreadPoolExecutor(len(guests)) as pool:
            list(pool.map(lambda g, leaves=first < 80: (leaves and g.order("leave"), g.kill()), guests))
        # Twenty that die at one moment, of 22: who asks one a second, and ever slower since it thinks that it is itself to blame
        # (Lifeguard), takes half a minute to find them all, as memberlist does.
        c.sees("c1", "go1", timeout=150)
    until("all are forgotten", lambda: not any(c.metric(f'metallb_memberlist_members{{state="{s}"}}') for s in ("dead", "left")))
    go.sees("c1", "go1")
    c.stop()


@pytest.mark.parametrize("key", ["", K32], ids=["plain", "aes256"])
def test_serf(ring: Ring, key: str) -> None:
    """Another program on memberlist, an older one, with messages, state and versions of its own."""
    c = ring.start("c", "c1", delegate="2:5:4", **({"key": key} if key else {}))
    serf = ring.serf("serf1", key)
    c.order("join", serf.at)
    until("serf knows us", lambda: serf.members().get("c1") == "alive")
    c.sees("c1", "serf1")
    c.order("meta", "")
    time.sleep(2)
    assert c.metric(SUSPICIONS) == 0 and c.metric(DECRYPTION) == 0 and not c.events("leave")
    assert serf.members() == {"c1": "alive", "serf1": "alive"}
    c.order("leave")
    until("serf knows that we have gone", lambda: serf.members().get("c1") != "alive")


def test_nothing_happens(ring: Ring) -> None:
    """Two and two at memberlist's own times, $STEADY_S seconds (make bench: half an hour): nobody is ever suspected."""
    steady(*idle(ring, float(os.environ.get("STEADY_S", "12"))))


def idle(ring: Ring, seconds: float) -> list[Member]:
    ms = [ring.start(n.rstrip("12"), n, key=K32, usual_timing="true") for n in ("c1", "c2", "go1", "go2")]
    for m in ms[1:]:
        m.join(ms[0])
    for m in ms:
        m.sees(*(x.name for x in ms))
    time.sleep(seconds)
    return ms


# ---- together ----


def test_mixed_ring_under_churn(ring: Ring) -> None:
    """Five and five, encrypted; members come, leave and die in turn. In the end all have the same list and would choose the
    same node for every address."""
    rng, flags = random.Random(7), {"key": K32}
    ms: dict[str, Member] = {}
    for i in range(5):
        for kind in ("c", "go"):
            ms[f"{kind}{i}"] = ring.start(kind, f"{kind}{i}", **flags)
    first, *rest = ms.values()
    for m in rest:
        m.join(first)
    for m in ms.values():
        m.sees(*ms)
    for step in range(8):
        name = rng.choice(sorted(ms))
        gone = ms.pop(name)
        if step % 2:
            gone.order("leave")
            if gone.kind == "c":
                gone.stop()
        gone.kill()
        back = ring.start(gone.kind, name, addr=gone.addr, **flags)
        alive = rng.sample(sorted(ms), 2)
        back.join(*(ms[n] for n in alive))
        ms[name] = back
        if step % 4 == 3:
            for m in ms.values():
                m.sees(*ms)
    for m in ms.values():
        m.sees(*ms)
    for i in range(40):
        ip = f"192.168.10.{i}" if i % 2 else f"2001:db8::{i:x}"
        assert len({m.order("winner", ip)["winner"] for m in ms.values()}) == 1, ip
    for m in ms.values():
        if m.kind == "c":
            assert m.metric(DECRYPTION) == 0
            m.stop()
