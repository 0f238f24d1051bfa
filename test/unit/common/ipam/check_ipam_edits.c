/* SPDX-License-Identifier: Apache-2.0 */
/* Tests pool changes while addresses are allocated, orphaned addresses, and reserved addresses. */
#include "test/lib/ipam/script.h"
#include "test/lib/unit.h"

/* clang-format off */
static const struct script editing[] = {
        { "nothing changed: nothing is touched; order and age alone do not matter",
          "pool b 10.1.0.0/30\npool a 10.0.0.0/30\nsvc x\nhold x\nwoken\nset\nwoken", "woken\nset 0\nwoken\n" },
        { "grown and shrunk in place",
          "pool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\nhold y\npool a 10.0.0.0/29\npools\ndrain\npool a 10.0.0.1/32 10.0.0.4/31\npools\ndrain\npools",
          "a 2/6\nx 10.0.0.0@a | y 10.0.0.1@a\na 1/2\nx 10.0.0.4@a | y 10.0.0.1@a\na 2/1\n" },
        { "ranges in another order: other addresses come first",
          "pool a 10.0.0.0/30\nsvc x\nsvc y\nhold x\npool a 10.0.0.2/31 10.0.0.0/31\nalloc y\nalloc x", "y 10.0.0.2@a\nx 10.0.0.0@a\n" },
        { "renamed in one step: addresses stay",
          "pool a 10.0.0.0/30\nsvc x\nhold x\nrename a b\ndrain\npools", "x 10.0.0.0@b\nb 1/3\n" },
        { "deleted: dropped",
          "pool a 10.0.0.0/30\nsvc x\nhold x\nnopool a\nshow x\nwoken", "x -\nwoken d/x\n" },
        { "split over two pools: a pair stays a pair",
          "pool a 10.0.0.0/30 fd00::/126\nsvc x 46 require\nhold x\npool a 10.0.0.0/30\npool b fd00::/126 age=9\nshow x",
          "x 10.0.0.0@a\n" },
        { "an overlap: the older pool is valid, and the younger is invalid with a reason",
          "pool a 10.0.0.0/30 age=5\npool b 10.0.0.2-10.0.0.9 age=4\npools\nsvc x\nalloc x\npool b 10.0.1.0/30 age=4\npools\ndrain",
          "a 0/0 BAD: CIDR 10.0.0.0-10.0.0.3 overlaps with already defined CIDR 10.0.0.2-10.0.0.9 of the older pool \"b\"; b 0/8\nx 10.0.0.2@b\na 1/3; b 0/4\nx 10.0.0.2@a\n" },
        { "an overlap of pools of the same age is decided by name",
          "pool b 10.0.0.0/32\npool a 10.0.0.0/32\npools", "a 0/1; b 0/0 BAD: CIDR 10.0.0.0 overlaps with already defined CIDR 10.0.0.0 of the older pool \"a\"\n" },
        { "a v4-mapped twin overlaps",
          "pool a 10.0.0.0/24\npool b ::ffff:10.0.0.128/121\npools",
          "a 0/256; b 0/0 BAD: CIDR 10.0.0.128-10.0.0.255 overlaps with already defined CIDR 10.0.0.0-10.0.0.255 of the older pool \"a\"\n" },
        { "an invalid pool does not block other pools",
          "pool a 10.0.0.0/30 broken\npool b 10.0.0.0/30 age=9\nsvc x\nalloc x\npools",
          "x 10.0.0.0@b\na 0/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32; b 1/3\n" },
        { "an invalid pool keeps its owners and assigns nothing until it is valid again",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nsvc y\nhold x\nhold y\npool a 10.0.0.0/30 broken\npools\ndrain\nsvc z\nalloc z\n"
          "svc z key=k ports=81 ip=10.0.0.0\nalloc z\nfree y\npools\nwoken\npool a 10.0.0.0/30\ndrain\npools",
          "a 2/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\nx 10.0.0.0@a | y 10.0.0.1@a\n"
          "z - rejected: pool \"a\" has an invalid configuration\nz - rejected: 10.0.0.0 is in pool \"a\", which has an invalid configuration\n"
          "a 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\nwoken\nx 10.0.0.0@a | z 10.0.0.0@a\na 1/3\n" },
        { "invalid and shrunk at once: the last valid spec applies to the owners until the next valid one",
          "pool a 10.0.0.0/24\nsvc x ip=10.0.0.77\nhold x\npool a 10.0.0.0/30 broken\ndrain\npool a 10.0.0.0/29 broken\ndrain\npool a 10.0.0.0/28\ndrain",
          "x 10.0.0.77@a\nx 10.0.0.77@a\nx - missing: 10.0.0.77 is in no pool, the nearest is pool \"a\"\n" },
        { "two invalid specs in a row: the last valid spec still applies",
          "pool a 10.0.0.0/30\nsvc x\npool a 10.8.0.0/30 broken\npool a 10.9.0.0/30 broken\nclaim x 10.0.0.1\nclaim x 10.8.0.1",
          "x 10.0.0.1@a\nx - lost: 10.8.0.1 is in no pool\n" },
        { "invalid, then deleted: the address is released",
          "pool a 10.0.0.0/24\nsvc x\nhold x\npool a broken\nshow x\nnopool a\nshow x\nwoken", "x 10.0.0.0@a\nx -\nwoken d/x\n" },
        { "a restart while a pool is invalid: the annotation names the pool of the address",
          "pool a broken\nsvc x note=metallb.io/ip-allocated-from-pool:a\nsvc y note=metallb.io/ip-allocated-from-pool:b\nsvc z\nclaim x 10.0.0.7\nclaim y 10.0.0.8\n"
          "pool a 10.0.0.8/30 broken\nclaim z 10.0.0.9\npools\npool a 10.0.0.0/28\ndrain",
          "x 10.0.0.7@a\ny - lost: 10.0.0.8 is in no pool\nz 10.0.0.9@a\na 2/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\n"
          "x 10.0.0.7@a | z 10.0.0.9@a\n" },
        { "two invalid pools; another pool takes over one of their addresses",
          "pool a 10.0.0.0/30\nsvc x\nsvc y\nhold x\nhold y\npool a broken\npool b 10.0.0.0/32\npools\ndrain\npool b broken\npools\npool a 10.0.0.0/30\npools",
          "a 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32; b 1/0\nx 10.0.0.0@b | y 10.0.0.1@a\n"
          "a 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32; b 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\n"
          "a 2/2; b 0/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\n" },
        { "the older pool grows over the younger: covered addresses change pool, and the others stay",
          "pool a 10.0.0.0/30 age=1\npool b 10.0.1.0/30 age=2\nsvc x ip=10.0.1.0\nsvc y ip=10.0.1.3\nhold x\nhold y\npool a 10.0.0.0-10.0.1.1 age=1\npools\ndrain",
          "a 1/257; b 1/0 BAD: CIDR 10.0.1.0-10.0.1.3 overlaps with already defined CIDR 10.0.0.0-10.0.1.1 of the older pool \"a\"\nx 10.0.1.0@a | y 10.0.1.3@b\n" },
        { "avoidBuggyIPs on and off",
          "pool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\npool a 10.0.0.0/31 buggy\npools\ndrain\npool a 10.0.0.0/31\npools",
          "a 0/1\nx 10.0.0.1@a\na 1/1\n" },
        { "waiting Services are planned again after any pool change",
          "svc x\nsvc y pool=c\nalloc x\nalloc y\npool a 10.0.0.0/32 ns=team\ndrain\npool c 10.2.0.0/32 noauto\ndrain\npool a 10.0.0.0/32\ndrain",
          "x - missing: there is no address pool\ny - missing: there is no address pool\n"
          "x - rejected: pool \"a\" does not allow the namespace | y - missing: pool \"c\" does not exist\n"
          "x - rejected: pool \"c\" assigns addresses only on request (autoAssign is false); pool \"a\" does not allow the namespace | y 10.2.0.0@c\nx 10.0.0.0@a\n" },
};

static const struct script orphaned[] = {
        { "a pool is split, the old one first: the address follows its range, and removed addresses are not assigned",
          "orphans 3000\npool a 10.0.0.0/30\nsvc x\nhold x\npool a 10.0.0.2/31\nwoken\nshow x\npools\nsvc y\nsvc z\nsvc u\n"
          "alloc y\nalloc z\nalloc u\ntick 2999\nwoken\npool b 10.0.0.0/32\ndrain\npools\ntick 9000\nwoken\nshow x",
          "woken\nx 10.0.0.0@a\na 0/2\ny 10.0.0.2@a\nz - full: pool \"a\" has no free IPv4 address, the rest is reserved\n"
          "u - full: pool \"a\" has no free IPv4 address, the rest is reserved\nwoken\nx 10.0.0.0@b | u 10.0.0.3@a | z - full: pool \"a\" has no free IPv4 address; pool \"b\" has no free IPv4 address\n"
          "a 2/0; b 1/0\nwoken\nx 10.0.0.0@b\n" },
        { "a pool is deleted and recreated",
          "orphans 3000\npool a 10.0.0.0/30\nsvc x\nsvc y\nhold x\nhold y\nnopool a\nshow x\npools\npool a 10.0.0.0/31\ndrain\npools",
          "x 10.0.0.0@a\nx 10.0.0.0@a | y 10.0.0.1@a\na 2/0\n" },
        { "no pool covers the address within the grace period: it is released afterwards",
          "orphans 3000\npool a 10.0.0.0/31\npool b 10.0.1.0/32\nsvc x\nsvc y\nhold x\nhold y\nnopool a\ntick 2999\nwoken\ntick 1\n"
          "drain\npools",
          "woken\nx 10.0.1.0@b | y - full: pool \"b\" has no free IPv4 address\nb 1/0\n" },
        { "a running Service comes before those that wait, also when it moves later",
          "orphans 3000\npool a 10.0.0.0/32\nsvc x\nsvc w\nhold x\nhold-not w\npool a 10.0.1.0/32\ndrain\ntick 3000\ndrain",
          "w - full: pool \"a\" has no free IPv4 address, the rest is reserved\n"
          "x 10.0.1.0@a | w - full: pool \"a\" has no free IPv4 address\n" },
        { "during the grace period, a new Service does not fall back to another pool",
          "orphans 3000\npool a 10.0.0.0/31\npool t 10.1.0.0/32 prio=1 ns=team\npool z 10.2.0.0/24\nsvc x\nhold x\nnopool a\n"
          "svc team/n\nalloc team/n\nsvc n\nalloc n\ntick 3000\ndrain",
          "team/n - full: pool \"t\" has no free IPv4 address, the rest is reserved; pool \"z\" has no free IPv4 address, the rest is reserved\n"
          "n 10.2.0.0@z\nx 10.2.0.1@z | team/n 10.1.0.0@t\n" },
        { "during the grace period, a new Service waits for the address with its sharing key",
          "orphans 3000\npool a 10.0.0.0/31\nsvc x key=k ports=80\nhold x\nnopool a\npool b 10.1.0.0/24\nsvc n key=k ports=81\nalloc n\n"
          "pool a 10.0.0.0/31\ndrain",
          "n - full: pool \"b\" has no free IPv4 address, the rest is reserved\nx 10.0.0.0@a | n 10.0.0.0@a\n" },
        { "waiting Services are woken when the last orphaned address is released",
          "orphans 3000\npool a 10.0.0.0/31\nsvc x\nhold x\nnopool a\npool b 10.1.0.0/32\nsvc n\nalloc n\nfree x\ntick 1\ndrain",
          "n - full: pool \"b\" has no free IPv4 address, the rest is reserved\nn 10.1.0.0@b\n" },
        { "another change in between does not give it more time",
          "orphans 3000\npool a 10.0.0.0/31\nsvc x\nhold x\nnopool a\ntick 2000\npool b 10.0.1.0/32\nwoken\nshow x\ntick 1000\ndrain",
          "woken\nx 10.0.0.0@a\nx 10.0.1.0@b\n" },
        { "an orphaned address can be released, but no new Service can join it",
          "orphans 3000\npool a 10.0.0.0/31\nsvc x\nsvc y key=k\nsvc z key=k ports=81\nhold x\nhold y\nnopool a\nalloc z\nfree x\nfree y\nstats\n"
          "pool a 10.0.0.0/31\ndrain\npools",
          "z - missing: there is no address pool\nservices 1 waiting 1 held 0 cooling 0\nz 10.0.0.0@a\na 1/1\n" },
        { "after a restart, two Services keep a shared address if one names its invalid pool",
          "orphans 3000\npool a 10.1.0.0/32\npool b broken\nsvc x key=k ports=80 note=metallb.io/ip-allocated-from-pool:a\n"
          "svc y key=k ports=81 note=metallb.io/ip-allocated-from-pool:b\nclaim x 10.0.0.7\nclaim y 10.0.0.7\npools\ntick 3000\nwoken\nshow x\n"
          "show y\nfree x\nfree y\npools",
          "x 10.0.0.7@a\ny 10.0.0.7@b\n"
          "a 0/1; b 1/0 BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\nwoken\nx 10.0.0.7@b\ny 10.0.0.7@b\n"
          "a 0/1; b BAD: invalid CIDR \"10.0.0.0/99\": the prefix length must be 0 to 32\n" },
        { "an address that avoidBuggyIPs excludes is released at once, because a pool covers it",
          "orphans 3000\npool a 10.0.0.0/30\nsvc x\nhold x\npool a 10.0.0.0/30 buggy\ndrain",
          "x 10.0.0.1@a\n" },
};

static const struct script previous_ips[] = {
        { "a pool is recreated much later: each Service gets its former address before new Services are served",
          "orphans 3000\npool a 10.0.0.0-10.0.0.2\nsvc w age=1\nsvc x age=2\nsvc y age=3\nsvc z age=4\nhold z\nhold y\nhold x\nhold-not w\n"
          "nopool a\ntick 3000\ndrain\npool a 10.0.0.0-10.0.0.2\ndrain",
          "x - missing: there is no address pool | y - missing: there is no address pool | z - missing: there is no address pool | w - missing: there is no address pool\n"
          "x 10.0.0.2@a | y 10.0.0.1@a | z 10.0.0.0@a | w - full: pool \"a\" has no free IPv4 address\n" },
        { "a Service keeps its newer address, which becomes the remembered one",
          "pool a 10.0.0.0/30\npool b 10.1.0.0/30\nsvc x ip=10.0.0.2\nhold x\nsvc x\nnopool a\ndrain\npool a 10.0.0.0/30\ndrain\nshow x\n"
          "nopool b\ndrain\npool b 10.1.0.0/30\ndrain\nshow x",
          "x 10.1.0.0@b\nx 10.1.0.0@b\nx 10.0.0.0@a\nx 10.0.0.0@a\n" },
        { "a request overrides the former address, and a former address that is unavailable is not waited for",
          "pool a 10.0.0.0/29\nsvc w\nsvc x\nsvc y\nsvc z\nhold w\nhold x\nhold y\nhold z\nfree w\nnopool a\ndrain\n"
          "svc x ip=10.0.0.7\nsvc n ip=10.0.0.2\npool a 10.0.0.0/29 reserve=10.0.0.3\nhold n\ndrain",
          "x - missing: there is no address pool | y - missing: there is no address pool | z - missing: there is no address pool\n"
          "x 10.0.0.7@a | y 10.0.0.0@a | z 10.0.0.1@a\n" },
        { "the order of pools overrides the former address; a shared pair is restored",
          "pool a 10.0.0.0/29 fd00::/125\nsvc v 46\nsvc u\nsvc x 46 require key=k ports=80\nsvc y 46 require key=k ports=81\nhold u\nsvc v 6\nhold v\n"
          "hold x\nhold y\nfree v\nnopool a\ndrain\npool b 10.1.0.0/30 prio=1 svcsel=a:b\nsvc u label=a:b\n"
          "pool a 10.0.0.0/29 fd00::/125\ndrain",
          "u - missing: there is no address pool | x - missing: there is no address pool | y - missing: there is no address pool\n"
          "u 10.1.0.0@b | x 10.0.0.1@a,fd00::1@a | y 10.0.0.1@a,fd00::1@a\n" },
};

static const struct script reserved[] = {
        { "an address that is still in a status is not assigned, and only a lasting delay is reported",
          "pool a 10.0.0.0/30\nsvc x\nhold x\nsvc y ip=10.0.0.0\nalloc y\nfree x\nshown x 10.0.0.0\npools\nwoken\nsvc z\nalloc z\n"
          "stuck x\ndrain\nwoken\nshown x 10.0.0.0\nwoken\nshown x\ndrain\npools",
          "y - conflict: 10.0.0.0 is used by Service d/x without a common sharing key\na 0/3-1\nwoken\nz 10.0.0.1@a\n"
          "y - full: 10.0.0.0 is still in the status of Service d/x\nwoken\nwoken\ny 10.0.0.0@a\na 2/2\n" },
        { "a stuck release also wakes Services without a request; a Service's own status does not block it",
          "pool a 10.0.0.0/32\nsvc x\nhold x\nsvc y\nalloc y\nfree x\nshown x 10.0.0.0\nwoken\nstuck x\ndrain\nclaim x 10.0.0.0\nalloc x\npools\nshown x\nfree x\ndrain",
          "y - full: pool \"a\" has no free IPv4 address\nwoken\n"
          "y - full: pool \"a\" has no free IPv4 address, the rest is reserved; 10.0.0.0 is still in the status of Service d/x\n"
          "x 10.0.0.0@a\nx 10.0.0.0@a\na 1/0\ny 10.0.0.0@a\n" },
        { "several at once, twice one, in two statuses, while pools come and go",
          "pool a 10.0.0.0/29 fd00::/126\nshown x 10.0.0.1 10.0.0.3 10.0.0.1 fd00::1\nshown y 10.0.0.1 192.0.2.1\npools\nshown x 10.0.0.2\npools\n"
          "rename a b\npools\npool b 10.0.0.0/30\npools\nnodes 10.0.0.1\nshown y\npools\nnodes\npools\nforget\npools",
          "a 0/6-2 0/3-1\na 0/6-2 0/4\nb 0/6-2 0/4\nb 0/2-2\nb 0/2-2\nb 0/3-1\nb 0/4\n" },
        { "a Service can join a shared address that is still in the status of a former owner",
          "pool a 10.0.0.0/31\nsvc x key=k ports=80\nsvc y key=k ports=81\nhold x\nhold y\nsvc x key=k ports=80 ip=10.0.0.1\nhold x\nshown x 10.0.0.0\n"
          "alloc y\nsvc z key=k ports=80\nalloc z\nshown x\ndrain",
          "y 10.0.0.0@a\nz 10.0.0.0@a\n" },
        { "addresses of nodes are assigned only on request; an existing owner keeps one",
          "pool a 10.0.0.0/30\nsvc x\nhold x\nnodes 10.0.0.0 10.0.0.1 10.0.0.1 192.0.2.1 fd00::1\npools\nsvc y\nalloc y\nsvc z ip=10.0.0.1\nalloc z\nalloc x\n"
          "free x\nfree z\npools\nnodes 192.0.2.1\npools",
          "a 1/2-1\ny 10.0.0.2@a\nz 10.0.0.1@a\nx 10.0.0.0@a\na 1/1-2\na 1/3\n" },
        { "nodes known before pools",
          "nodes 10.0.0.0\npool a 10.0.0.0/31\nsvc x\nsvc y\nalloc x\nalloc y\npools", "x 10.0.0.1@a\ny - full: pool \"a\" has no free IPv4 address, the rest is reserved; 10.0.0.0 belongs to a node\na 1/0-1\n" },
        { "after a restart, the annotated owner keeps a node's address, and other Services are rejected",
          "pool a 10.0.0.2/32\nnodes 10.0.0.2\nsvc x key=k note=metallb.io/ip-allocated-from-pool:a\nclaim x 10.0.0.2\nsvc y key=k\nalloc y\nsvc z\nalloc z\nfree x\npools\nclaim z 10.0.0.2",
          "x 10.0.0.2@a\ny - full: pool \"a\" has no free IPv4 address; 10.0.0.2 belongs to a node\nz - full: pool \"a\" has no free IPv4 address\na 0/0-1\nz - lost: 10.0.0.2 belongs to a node\n" },
        { "reserved by the pool: addresses and ranges, overlapping ones too",
          "pool a 10.0.0.0/28 fd00::/64 reserve=10.0.0.0,10.0.0.2-10.0.0.5,10.0.0.4/30,fd00::/65\npools\nsvc x\nsvc y\nsvc z 6\nalloc x\nalloc y\nalloc z\n"
          "svc u ip=10.0.0.3\nalloc u\npool a 10.0.0.0/28 fd00::/64\ndrain\npools",
          "a 0/9-7 0/9007199254740991-9007199254740991\nx 10.0.0.1@a\ny 10.0.0.8@a\nz fd00::8000:0:0:0@a\nu - full: 10.0.0.3 is reserved in pool \"a\"\n"
          "x 10.0.0.1@a | y 10.0.0.8@a | z fd00::8000:0:0:0@a | u 10.0.0.3@a\na 3/13 1/9007199254740991\n" },
        { "reservations inside others, in any order, and such as touch in one address",
          "pool a 10.0.0.0/28 reserve=10.0.0.2-10.0.0.3,10.0.0.0-10.0.0.9,10.0.0.4,10.0.0.9-10.0.0.11,10.0.0.11\npools\n"
          "svc x\nalloc x\nsvc y ip=10.0.0.8\nalloc y\nsvc z ip=10.0.0.11\nalloc z",
          "a 0/4-12\nx 10.0.0.12@a\ny - full: 10.0.0.8 is reserved in pool \"a\"\nz - full: 10.0.0.11 is reserved in pool \"a\"\n" },
        { "avoidBuggyIPs and reservations together count once",
          "pool a 10.0.0.0-10.0.1.255 buggy reserve=10.0.0.250-10.0.1.5\npools\nnodes 10.0.0.255 10.0.0.1\npools", "a 0/498-10\na 0/497-11\n" },
        { "released addresses are offered after the reuse delay",
          "delay 1000\npool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\nhold y\nfree x\npools\nstats\nsvc z\nalloc z\nsvc u ip=10.0.0.0\nalloc u\n"
          "tick 999\nwoken\ntick 1\npools\ndrain\nstats",
          "a 1/0-1\nservices 1 waiting 0 held 1 cooling 1\nz - full: pool \"a\" has no free IPv4 address, the rest is reserved\n"
          "u - full: 10.0.0.0 was released recently and is in its cool-down (--reuse-delay)\nwoken\na 1/1\nu 10.0.0.0@a\nservices 3 waiting 1 held 2 cooling 0\n" },
        { "during the reuse delay, the former owner can claim or request its address",
          "delay 1000\npool a 10.0.0.0/31\nsvc x\nhold x\nfree x\npools\nclaim x 10.0.0.0\npools\ntick 5000\npools\nfree x\nsvc x ip=10.0.0.0\nalloc x\npools\nfree x\npool a 10.0.1.0/31\nstats\npools",
          "a 0/1-1\nx 10.0.0.0@a\na 1/1\na 1/1\nx 10.0.0.0@a\na 1/1\nservices 0 waiting 0 held 0 cooling 0\na 0/2\n" },
        { "the reuse delay follows a range to another pool, and ends if the pool becomes invalid",
          "delay 1000\npool a 10.0.0.0/31\nsvc x\nhold x\nfree x\nrename a b\npools\nstats\ntick 1000\npools\nhold x\nfree x\npool b broken\nstats",
          "b 0/1-1\nservices 0 waiting 0 held 0 cooling 1\nb 0/2\nservices 0 waiting 0 held 0 cooling 0\n" },
        { "an address that is released from an invalid pool has no reuse delay",
          "delay 1000\npool a 10.0.0.0/30\nsvc x\nhold x\npool a broken\nfree x\nstats\npool a 10.0.0.0/30\npools",
          "services 0 waiting 0 held 0 cooling 0\na 0/4\n" },
        { "forgetting all Services starts no reuse delay",
          "delay 1000\npool a 10.0.0.0/30\nsvc x\nhold x\nforget\nstats\npools",
          "services 0 waiting 0 held 0 cooling 0\na 0/4\n" },
        { "forgetting all Services ends the reuse delay",
          "delay 1000\npool a 10.0.0.0/31\nsvc x\nhold x\nfree x\nforget\npools", "a 0/2\n" },
};
/* clang-format on */

SCRIPTS(editing)
SCRIPTS(orphaned)
SCRIPTS(previous_ips)
SCRIPTS(reserved)

UNIT_MAIN();
