/* SPDX-License-Identifier: Apache-2.0 */
/* Tests address selection, explicit requests, dual stack, sharing, claims, wait queues, rejection messages
 * and swaps in the allocator. */
#include "test/lib/ipam/script.h"
#include "test/lib/unit.h"

/* clang-format off */
#define NOT_FIRST_POOL "adds an IP to one from another pool only with ipFamilyPolicy RequireDualStack"

static const struct script choosing[] = {
        { "lowest first, in the order of the ranges",
          "pool a 10.0.0.8/31 10.0.0.0-10.0.0.1\nsvc x\nsvc y\nsvc z\nsvc u\nsvc v\n"
          "alloc x\nalloc y\nalloc z\nalloc u\nalloc v\npools",
          "x 10.0.0.8@a\ny 10.0.0.9@a\nz 10.0.0.0@a\nu 10.0.0.1@a\nv - full: pool \"a\" has no free IPv4 address\na 4/0\n" },
        { "allocating again returns the same address",
          "pool a 10.0.0.0/30\nsvc x\nalloc x\nalloc x\nclaim x 10.0.0.0\nalloc x\npools",
          "x 10.0.0.0@a\nx 10.0.0.0@a\nx 10.0.0.0@a\nx 10.0.0.0@a\na 1/3\n" },
        { "a released address is reused first, and adjacent free ranges merge",
          "pool a 10.0.0.0/29\nsvc x\nsvc y\nsvc z\nhold x\nhold y\nhold z\nfree x\nfree z\nfree y\nalloc z\npools",
          "z 10.0.0.0@a\na 1/7\n" },
        { "network and broadcast addresses are ordinary ones",
          "pool a 10.0.0.255/32 10.0.1.0/32 fd00::/128\nsvc x\nsvc y\nsvc z 6\nalloc x\nalloc y\nalloc z",
          "x 10.0.0.255@a\ny 10.0.1.0@a\nz fd00::@a\n" },
        { "avoidBuggyIPs skips 0 and 255 at every border",
          "pool a 10.0.0.254-10.0.1.2 buggy\nsvc x\nsvc y\nsvc z\nsvc u\npools\nalloc x\nalloc y\nalloc z\nalloc u\n"
          "free y\nfree x\nfree z\npools\nhold z\nshow z",
          "a 0/3\nx 10.0.0.254@a\ny 10.0.1.1@a\nz 10.0.1.2@a\nu - full: pool \"a\" has no free IPv4 address\na 0/3\nz 10.0.0.254@a\n" },
        { "avoidBuggyIPs may leave nothing, and never a negative number",
          "pool a 10.0.0.0/32 10.0.0.255-10.0.1.0 buggy\nsvc x\nalloc x\npools\nsvc x ip=10.0.0.0\nalloc x",
          "x - full: pool \"a\" has only IPv4 addresses that avoidBuggyIPs excludes\na\nx - full: 10.0.0.0 is excluded by avoidBuggyIPs of pool \"a\"\n" },
        { "avoidBuggyIPs leaves IPv6 alone",
          "pool a fd00::/127 fd00::ff/128 buggy\nsvc x 6\nalloc x\npools",
          "x fd00::@a\na 1/2\n" },
        { "autoAssign=false: only on request",
          "pool a 10.0.0.0/30 noauto\nsvc x\nalloc x\nsvc x pool=a\nalloc x\nsvc y ip=10.0.0.3\nalloc y",
          "x - rejected: pool \"a\" assigns addresses only on request (autoAssign is false)\nx 10.0.0.0@a\ny 10.0.0.3@a\n" },
        { "unpinned pools by name",
          "pool c 10.0.2.0/32\npool b 10.0.1.0/32\npool a 10.0.0.0/32\nsvc x\nsvc y\nsvc z\nalloc x\nalloc y\nalloc z",
          "x 10.0.0.0@a\ny 10.0.1.0@b\nz 10.0.2.0@c\n" },
        { "pinned pools first, by priority, 0 and negative last, then by name",
          "pool a 10.0.0.0/32\npool e 10.0.1.0/32 prio=0\npool f 10.0.2.0/32 prio=-5\npool p 10.0.3.0/32 prio=20\n"
          "pool q 10.0.4.0/32 prio=3\npool o 10.0.5.0/32 prio=20\n"
          "svc 1\nsvc 2\nsvc 3\nsvc 4\nsvc 5\nsvc 6\nsvc 7\nalloc 1\nalloc 2\nalloc 3\nalloc 4\nalloc 5\nalloc 6\nalloc 7",
          "1 10.0.4.0@q\n2 10.0.5.0@o\n3 10.0.3.0@p\n4 10.0.1.0@e\n5 10.0.2.0@f\n6 10.0.0.0@a\n"
          "7 - full: pool \"q\" has no free IPv4 address; pool \"o\" has no free IPv4 address; pool \"p\" has no free IPv4 address; "
          "pool \"e\" has no free IPv4 address; pool \"f\" has no free IPv4 address; pool \"a\" has no free IPv4 address\n" },
        { "an empty serviceAllocation allows every Service",
          "pool a 10.0.0.0/32 pin\nsvc x\nalloc x", "x 10.0.0.0@a\n" },
        { "by namespace name; full pinned pools fall back to unpinned ones",
          "pool t 10.0.0.0/32 ns=team,other\npool z 10.9.0.0/30\nsvc team/x\nsvc team/y\nsvc y\nalloc team/x\nalloc team/y\nalloc y\n"
          "svc y pool=t\nalloc y",
          "team/x 10.0.0.0@t\nteam/y 10.9.0.0@z\ny 10.9.0.1@z\n"
          "y 10.9.0.1@z rejected: pool \"t\" does not allow the namespace\n" },
        { "by namespace label, or by name; an unknown namespace matches no selector",
          "ns team env:prod\nns dev env:dev\npool t 10.0.0.0/29 ns=d nssel=env:prod\nsvc team/x\nsvc dev/x\nsvc x\nsvc new/x\n"
          "alloc team/x\nalloc dev/x\nalloc x\nalloc new/x\nns new env:prod\nalloc new/x",
          "team/x 10.0.0.0@t\ndev/x - rejected: pool \"t\" does not allow the namespace\nx 10.0.0.1@t\n"
          "new/x - rejected: pool \"t\" does not allow the namespace\nnew/x 10.0.0.2@t\n" },
        { "namespace selectors that match nothing allow no new address, even on request, but an existing one stays",
          "ns team env:prod\npool t 10.0.0.0/29 nssel=env:none\nsvc team/x\nsvc team/y pool=t\nsvc team/z ip=10.0.0.1\n"
          "alloc team/x\nalloc team/y\nalloc team/z\nclaim team/x 10.0.0.2",
          "team/x - rejected: pool \"t\" does not allow the namespace\n"
          "team/y - rejected: pool \"t\" does not allow the namespace\n"
          "team/z - rejected: 10.0.0.1 is in pool \"t\", which does not allow the namespace\n"
          "team/x 10.0.0.2@t\n" },
        { "an address that stays because the selectors match nothing is lost when another namespace matches",
          "ns team env:dev\npool t 10.0.0.0/29 nssel=env:prod\npool u 10.1.0.0/29\nsvc team/x pool=t\nsvc o\nhold o\nclaim team/x 10.0.0.2\n"
          "alloc team/x\nns web env:dev\nwoken\nns web env:prod\ndrain\nsvc web/y\nhold web/y\nns db env:prod\nwoken",
          "team/x 10.0.0.2@t\nteam/x 10.0.0.2@t\nwoken\n"
          "team/x - lost: 10.0.0.2 is in pool \"t\", which does not allow the namespace rejected: pool \"t\" does not allow the namespace\nwoken\n" },
        { "namespace names and service selectors still count if the namespace selectors match nothing",
          "pool t 10.0.0.0/29 ns=team nssel=env:none\npool u 10.1.0.0/29 nssel=env:none svcsel=app:web\nsvc x\nsvc y label=app:web\n"
          "claim x 10.0.0.1\nclaim x 10.1.0.1\nclaim y 10.1.0.1",
          "x - lost: 10.0.0.1 is in pool \"t\", which does not allow the namespace\n"
          "x - lost: 10.1.0.1 is in pool \"u\", which has serviceSelectors that do not match\ny 10.1.0.1@u\n" },
        { "a pool whose selectors match nothing adds no second address, and wakes no Service for one",
          "pool t 10.0.0.0/29 fd00::/127 nssel=env:none\nsvc x 46 prefer\nsvc y 6\nclaim y fd00::\nclaim x 10.0.0.1\nalloc x\nfree y\nwoken",
          "y fd00::@t\nx 10.0.0.1@t\nx 10.0.0.1@t without: pool \"t\" does not allow the namespace\nwoken\n" },
        { "by labels of the Service, and of both kinds at once",
          "pool t 10.0.0.0/29 ns=d svcsel=app:web\nsvc x label=app:web\nsvc y label=app:db\nsvc z\nsvc team/x label=app:web\n"
          "alloc x\nalloc y\nalloc z\nalloc team/x",
          "x 10.0.0.0@t\ny - rejected: pool \"t\" has serviceSelectors that do not match\n"
          "z - rejected: pool \"t\" has serviceSelectors that do not match\n"
          "team/x - rejected: pool \"t\" does not allow the namespace\n" },
        { "huge pools cost nothing",
          "pool a 0.0.0.0/0 ::/0\nsvc x 46 require\nsvc y 6\nalloc x\nalloc y\npools\n"
          "svc z ip=255.255.255.255\nsvc u 6 ip=ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff\nalloc z\nalloc u\nfree z\nfree u\nfree x\npools",
          "x 0.0.0.0@a,::@a\ny ::1@a\na 1/4294967295 2/9007199254740991\nz 255.255.255.255@a\n"
          "u ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff@a\na 0/4294967296 1/9007199254740991\n" },
        { "the free count of ::/0 does not wrap when its only IP is released",
          "pool a ::/1\nsvc x 6\nalloc x\npool a ::/0\nfree x\npools", "x ::@a\na 0/9007199254740991\n" },
        { "counters stop at 2^53 - 1 and come back exactly",
          "pool a fd00::/75 fd01::/64 10.0.0.0/31\nsvc x 6\nhold x\npools\npool a fd00::/76 10.0.0.0/31\npools",
          "a 0/2 1/9007199254740991\na 0/2 1/4503599627370495\n" },
        { "no pool at all",
          "svc x\nalloc x\nsvc y pool=p\nalloc y\nsvc z ip=10.0.0.1\nalloc z",
          "x - missing: there is no address pool\ny - missing: there is no address pool\nz - missing: 10.0.0.1 is in no pool\n" },
        { "the message gives the reason for each pool, up to a limit",
          "pool a 10.0.0.0/32 noauto\npool b fd00::/127\npool c 10.0.2.0/32 ns=team\npool d 10.0.3.0/32\n"
          "pool e 10.0.4.0/31 reserve=10.0.4.0/31\npool f 10.0.5.0/99\nsvc x\nsvc y\nhold x\nalloc y",
          "y - full: pool \"d\" has no free IPv4 address; pool \"e\" has no free IPv4 address, the rest is reserved; "
          "pool \"a\" assigns addresses only on request (autoAssign is false); pool \"b\" has no IPv4 range; "
          "pool \"f\" has an invalid configuration; pool \"c\" does not allow the namespace\n" },
};

static const struct script requests[] = {
        { "a request for an address gets exactly that address",
          "pool a 10.0.0.0/24\npool b 10.0.1.0/24\nsvc x ip=10.0.0.77\nalloc x\nsvc y ip=10.0.1.77 pool=a\nalloc y\n"
          "svc y ip=10.0.1.77 pool=b\nalloc y\nsvc z ip=10.0.1.78 pool=c\nalloc z",
          "x 10.0.0.77@a\ny - missing: 10.0.1.77 belongs to pool \"b\", not to the requested pool \"a\"\ny 10.0.1.77@b\n"
          "z - missing: pool \"c\" does not exist\n" },
        { "outside all pools: the nearest is named",
          "pool a 10.0.0.0/24\npool b 10.0.2.0/24\nsvc x ip=10.0.1.10\nsvc y ip=10.0.1.250\nsvc z ip=9.0.0.1\nsvc u 6 ip=fd00::1\n"
          "alloc x\nalloc y\nalloc z\nalloc u",
          "x - missing: 10.0.1.10 is in no pool, the nearest is pool \"a\"\ny - missing: 10.0.1.250 is in no pool, the nearest is pool \"b\"\n"
          "z - missing: 9.0.0.1 is in no pool, the nearest is pool \"a\"\nu - missing: fd00::1 is in no pool\n" },
        { "a new address is taken before the old one is given up",
          "pool a 10.0.0.0/24\nsvc x\nsvc y\nhold x\nhold y\nsvc x ip=10.0.0.1\nalloc x\nsvc x ip=10.0.0.9\nalloc x\nsvc x ip=10.9.0.1\nalloc x\n"
          "svc x\nalloc x\npools",
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\nx 10.0.0.9@a\n"
          "x 10.0.0.9@a missing: 10.9.0.1 is in no pool, the nearest is pool \"a\"\nx 10.0.0.9@a\na 2/254\n" },
        { "a request for another pool moves the Service, unless that pool is full or unknown",
          "pool a 10.0.0.0/32\npool b 10.0.1.0/32\nsvc x\nsvc y\nhold x\nhold y\nsvc x pool=b\nalloc x\nsvc x pool=zz\nalloc x\n"
          "free y\nsvc x pool=b\nalloc x\npools",
          "x 10.0.0.0@a full: pool \"b\" has no free IPv4 address\nx 10.0.0.0@a missing: pool \"zz\" does not exist\nx 10.0.1.0@b\na 0/1; b 1/0\n" },
        { "two addresses, in the order asked for, of two pools",
          "pool a 10.0.0.0/24\npool b fd00::/64\nsvc x 46 ip=fd00::5,10.0.0.5\nalloc x\nsvc x 46 ip=10.0.0.5,fd00::5\nalloc x\n"
          "svc x 46 ip=10.0.0.5,fd00::6\nalloc x\nsvc x 46 ip=10.0.0.6,fd01::6\nalloc x",
          "x fd00::5@b,10.0.0.5@a\nx 10.0.0.5@a,fd00::5@b\nx 10.0.0.5@a,fd00::6@b\n"
          "x 10.0.0.5@a,fd00::6@b missing: fd01::6 is in no pool, the nearest is pool \"b\"\n" },
        { "a request in a pool that refuses the Service",
          "pool a 10.0.0.0/24 ns=team\nsvc x ip=10.0.0.1\nalloc x\nsvc team/x ip=10.0.0.1\nalloc team/x",
          "x - rejected: 10.0.0.1 is in pool \"a\", which does not allow the namespace\nteam/x 10.0.0.1@a\n" },
};

static const struct script dual[] = {
        { "both from one pool, the primary family first",
          "pool a 10.0.0.0/30\npool b 10.1.0.0/30 fd00::/126\nsvc x 46 require\nsvc y 64 require\nsvc z 64 prefer\nalloc x\nalloc y\nalloc z",
          "x 10.1.0.0@b,fd00::@b\ny fd00::1@b,10.1.0.1@b\nz fd00::2@b,10.1.0.2@b\n" },
        { "two pools when no single one has both",
          "pool a 10.0.0.0/30\npool b fd00::/126\nsvc x 46 require\nsvc y 64 prefer\nalloc x\nalloc y\nalloc x",
          "x 10.0.0.0@a,fd00::@b\ny fd00::1@b,10.0.0.1@a\nx 10.0.0.0@a,fd00::@b\n" },
        { "RequireDualStack takes both or nothing",
          "pool a 10.0.0.0/30\npool b fd00::/128\nsvc x 6\nhold x\nsvc y 46 require\nalloc y\nfree x\nalloc y\npools",
          "y - full: pool \"b\" has no free IPv6 address; pool \"a\" has no IPv6 range\ny 10.0.0.0@a,fd00::@b\na 1/3; b 1/0\n" },
        { "PreferDualStack takes one rather than none, and says what is missing",
          "pool a 10.0.0.0/30\nsvc x 46 prefer\nsvc y 64 prefer\nsvc z 6\nalloc x\nalloc y\nalloc z",
          "x 10.0.0.0@a without: pool \"a\" has no IPv6 range\ny 10.0.0.1@a without: pool \"a\" has no IPv6 range\n"
          "z - full: pool \"a\" has no IPv6 range\n" },
        { "PreferDualStack with one cluster IP stays at one address, however often it is asked",
          "pool a 10.0.0.0/30 fd00::/126\nsvc x 4 prefer\nalloc x\nalloc x\nalloc x\nwoken",
          "x 10.0.0.0@a\nx 10.0.0.0@a\nx 10.0.0.0@a\nwoken\n" },
        { "PreferDualStack: a pinned pool decides before unpinned ones, which add what it lacks",
          "pool p 10.0.0.0/30 ns=d\npool u 10.1.0.0/30 fd00::/126\nsvc x 46 prefer\nsvc y 46 require\nsvc z\nalloc x\nalloc y\nalloc z",
          "x 10.0.0.0@p,fd00::@u\ny 10.1.0.0@u,fd00::1@u\nz 10.0.0.1@p\n" },
        { "PreferDualStack: of pinned pools one with both is better than two",
          "pool p 10.0.0.0/30 prio=1\npool q fd00::/126 prio=2\npool r 10.1.0.0/30 fd01::/126 prio=3\nsvc x 46 prefer\nsvc y 46 require\nalloc x\nalloc y",
          "x 10.1.0.0@r,fd01::@r\ny 10.1.0.1@r,fd01::1@r\n" },
        { "two families without a policy: no address is chosen, and assigned addresses stay",
          "pool a 10.0.0.0/30 fd00::/126\nsvc x 46\nalloc x\nsvc y 46 ip=10.0.0.1,fd00::1\nalloc y\nsvc y 46\nalloc y",
          "x - rejected: the Service has cluster IPs of both families, but ipFamilyPolicy is SingleStack\n"
          "y 10.0.0.1@a,fd00::1@a\ny 10.0.0.1@a,fd00::1@a\n" },
        { "a single address is extended, not renumbered; the same pool first",
          "pool a 10.0.0.0/30 fd00::/126\npool b 10.1.0.0/30 fd01::/126\nsvc f\nsvc x\nhold f\nsvc x ip=10.1.0.3\nhold x\nfree f\n"
          "svc x 46 require\nalloc x\nsvc x 4\nclaim x 10.1.0.3\nalloc x\nsvc x 46 prefer\nalloc x",
          "x 10.1.0.3@b,fd01::@b\nx 10.1.0.3@b\nx 10.1.0.3@b\nx 10.1.0.3@b,fd01::@b\n" },
        { "extended from another pool when its own has nothing",
          "pool a 10.0.0.0/30\npool b fd01::/126\nsvc x 6\nhold x\nsvc x 46 require\nalloc x",
          "x 10.0.0.0@a,fd01::@b\n" },
        { "PreferDualStack is extended only from its own pool",
          "pool a 10.0.0.0/30\npool b fd01::/126\npool c 10.2.0.0/30\npool d fd03::/126 noauto\nsvc x 46 prefer\nclaim x 10.0.0.1\nalloc x\n"
          "pool a 10.0.0.0/30 fd00::/126\ndrain",
          "x 10.0.0.1@a\nx 10.0.0.1@a without: pool \"a\" has no IPv6 range; pool \"b\" " NOT_FIRST_POOL "; pool \"c\" has no IPv6 range; "
          "pool \"d\" assigns addresses only on request (autoAssign is false)\nx 10.0.0.1@a,fd00::@a\n" },
        { "PreferDualStack replaces a lost address from any pool",
          "pool a 10.0.0.0/30\npool b fd01::/126\nsvc x 46 prefer\nhold x\nnopool b\ndrain\npool c fd02::/126\ndrain",
          "x 10.0.0.0@a without: pool \"a\" has no IPv6 range\nx 10.0.0.0@a,fd02::@c\n" },
        { "the primary family first, also where only its address is replaced",
          "pool a 10.0.0.0/30 fd00::/126\nsvc x 46 require\nsvc y 64 require\nhold x\nhold y\npool a 10.0.0.2/31 fd00::/126\nalloc x\nalloc y",
          "x 10.0.0.2@a,fd00::@a\ny fd00::1@a,10.0.0.3@a\n" },
        { "RequireDualStack that cannot be extended keeps what it has and waits",
          "pool a 10.0.0.0/30\nsvc x\nhold x\nsvc x 46 require\nalloc x\nwoken\npool b fd00::/126\ndrain",
          "x 10.0.0.0@a full: pool \"a\" has no IPv6 range\nwoken\nx 10.0.0.0@a,fd00::@b\n" },
        { "a requested pool serves both families, or what it has",
          "pool a 10.0.0.0/30 fd00::/126\npool b 10.1.0.0/30\nsvc x 46 prefer pool=b\nsvc y 46 require pool=b\nsvc z 46 require pool=a\n"
          "alloc x\nalloc y\nalloc z\nsvc z 46 prefer pool=b\nalloc z",
          "x 10.1.0.0@b without: pool \"b\" has no IPv6 range\ny - full: pool \"b\" has no IPv6 range\n"
          "z 10.0.0.0@a,fd00::@a\nz 10.1.0.1@b without: pool \"b\" has no IPv6 range\n" },
        { "of two pools that hold as many addresses of its key, the first",
          "pool a 10.0.0.0/30 fd00::/126\npool b 10.1.0.0/30 fd01::/126\nsvc p key=k ports=80 pool=a\nsvc q key=k ports=81 pool=b\n"
          "svc x key=k ports=82 46 require\nhold p\nhold q\nalloc x",
          "x 10.0.0.0@a,fd00::@a\n" },
        { "a pair over two pools and a requested pool: the half that fits stays",
          "pool a 10.0.0.0/30\npool b fd00::/126\nsvc x 46 require\nhold x\npool a 10.0.0.0/30 fd01::/126\nsvc x 46 require pool=a\nalloc x",
          "x 10.0.0.0@a,fd01::@a\n" },
};

static const struct script sharing[] = {
        { "the same key and other ports: the same address",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nsvc y key=k ports=81\nsvc z key=k ports=80\nsvc u key=k ports=80u\nsvc v ports=99\n"
          "alloc x\nalloc y\nalloc z\nalloc u\nalloc v\npools",
          "x 10.0.0.0@a\ny 10.0.0.0@a\nz 10.0.0.1@a\nu 10.0.0.0@a\nv 10.0.0.2@a\na 3/1\n" },
        { "a Service joins the address with its key, even in another pool and if a lower address is free",
          "pool a 10.0.0.0/30\npool b 10.1.0.0/30\nsvc x key=k ports=80 ip=10.1.0.3\nsvc y key=k ports=81\nalloc x\nalloc y",
          "x 10.1.0.3@b\ny 10.1.0.3@b\n" },
        { "a Service does not join an address in a pool that it may not use",
          "pool a 10.0.0.0/30\npool b 10.1.0.0/30 noauto\npool c 10.2.0.0/30 ns=team\nsvc x key=k ports=80 pool=b\nsvc y key=k ports=81\n"
          "svc team/x key=k ports=82\nalloc x\nalloc y\nalloc team/x\nsvc z key=k ports=83 pool=b\nalloc z",
          "x 10.1.0.0@b\ny 10.0.0.0@a\nteam/x 10.2.0.0@c\nz 10.1.0.0@b\n" },
        { "a Service without a key, or with another key, cannot share",
          "pool a 10.0.0.0/32\nsvc x key=k ports=80\nhold x\nsvc y ports=81 ip=10.0.0.0\nalloc y\nsvc z key=kk ports=82 ip=10.0.0.0\nalloc z\n"
          "svc u key=k ports=80 ip=10.0.0.0\nalloc u\nsvc v key=k ports=83 local sel=a:b ip=10.0.0.0\nalloc v\n"
          "svc w key=k ports=84 local ip=10.0.0.0\nalloc w",
          "y - conflict: 10.0.0.0 is used by Service d/x without a common sharing key\n"
          "z - conflict: 10.0.0.0 is used by Service d/x with another sharing key\n"
          "u - conflict: 10.0.0.0 has port TCP 80 in use by Service d/x\n"
          "v - conflict: 10.0.0.0 is used by Service d/x with another traffic policy or selector\nw 10.0.0.0@a\n" },
        { "Local with one selector, in any namespace",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80 local sel=a:b\nsvc t/y key=k ports=81 local sel=a:b\nsvc z key=k ports=82 local sel=a:c\n"
          "alloc x\nalloc t/y\nalloc z",
          "x 10.0.0.0@a\nt/y 10.0.0.0@a\nz 10.0.0.1@a\n" },
        { "(\"a\", \"bc\") is not (\"ab\", \"c\")",
          "pool a 10.0.0.0/30\nsvc x key=a ports=80 local sel=b:c\nsvc y key=ab ports=81 local sel=c:c\nalloc x\nalloc y",
          "x 10.0.0.0@a\ny 10.0.0.1@a\n" },
        { "the only user changes its key and ports as it likes",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nhold x\nsvc x ports=81\nalloc x\nsvc x key=z ports=80,81\nalloc x\nsvc y key=z ports=82\nalloc y",
          "x 10.0.0.0@a\nx 10.0.0.0@a\ny 10.0.0.0@a\n" },
        { "a Service that shares an address must move if its key or ports become incompatible",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nsvc y key=k ports=81\nhold x\nhold y\nsvc y key=k ports=80,81\nalloc y\n"
          "svc y key=k ports=82\nsvc z key=k ports=83\nalloc z\nsvc x key=j ports=80\nalloc x",
          "y 10.0.0.1@a lost: 10.0.0.0 has port TCP 80 in use by Service d/x\nz 10.0.0.0@a\n"
          "x 10.0.0.2@a lost: 10.0.0.0 is used by Service d/z with another sharing key\n" },
        { "the same port twice in one Service",
          "pool a 10.0.0.0/31\nsvc x key=k ports=80,80,80\nalloc x\nsvc y key=k ports=80\nalloc y\nfree x\nfree y\nstats",
          "x 10.0.0.0@a\ny 10.0.0.1@a\nservices 0 waiting 0 held 0 cooling 0\n" },
        { "no ports at all",
          "pool a 10.0.0.0/31\nsvc x key=k\nsvc y key=k\nalloc x\nalloc y\nfree x\nshow y\npools",
          "x 10.0.0.0@a\ny 10.0.0.0@a\ny 10.0.0.0@a\na 1/1\n" },
        { "both families are shared over two pools, unless one pool has both",
          "pool a 10.0.0.0/30\npool b fd00::/126\nsvc x 46 require key=k ports=80\nhold x\nsvc y 46 require key=k ports=81\nalloc y\npool c 10.2.0.0/30 fd02::/126\n"
          "svc z 46 require key=k ports=82\nalloc z",
          "y 10.0.0.0@a,fd00::@b\nz 10.2.0.0@c,fd02::@c\n" },
        { "a pool of higher priority is preferred to sharing, with two families",
          "pool p 10.0.0.0/30 fd00::/126 pin\npool u 10.1.0.0/30 fd01::/126\nsvc x key=k ports=80 pool=u\nsvc y 46 prefer key=k ports=81\n"
          "alloc x\nalloc y",
          "x 10.1.0.0@u\ny 10.0.0.0@p,fd00::@p\n" },
        { "a pool of higher priority is preferred to sharing, until it is full",
          "pool p 10.0.0.0/32 prio=1\npool q 10.1.0.0/30 prio=2\npool r 10.2.0.0/30 prio=2\nsvc x key=k ports=80 pool=r\nhold x\n"
          "svc y key=k ports=81\nalloc y\nsvc y ports=81\nhold y\nsvc z key=k ports=82\nalloc z",
          "y 10.0.0.0@p\nz 10.2.0.0@r\n" },
        { "of equal pools with both families, the one with an address to share",
          "pool a 10.0.0.0/30 fd00::/126\npool b 10.1.0.0/30 fd01::/126\nsvc x key=k ports=80 pool=b\nhold x\nsvc y 46 require key=k ports=81\nalloc y",
          "y 10.1.0.0@b,fd01::@b\n" },
        { "one family shared, the other fresh from the same pool",
          "pool a 10.0.0.0/30 fd00::/126\nsvc x key=k ports=80 ip=10.0.0.2\nsvc y 46 require key=k ports=81\nalloc x\nalloc y",
          "x 10.0.0.2@a\ny 10.0.0.2@a,fd00::@a\n" },
        { "leaving a shared address leaves it to the others",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nsvc y key=k ports=81\nhold x\nhold y\nfree x\nshow y\npools\nfree y\npools",
          "y 10.0.0.0@a\na 1/3\na 0/4\n" },
        { "a new Service joins the shared address of a node only on request",
          "pool a 10.0.0.0/30\nsvc x key=k ports=80\nhold x\nnodes 10.0.0.0\nsvc y key=k ports=81\nalloc y\nsvc z key=k ports=82 ip=10.0.0.0\nalloc z",
          "y 10.0.0.1@a\nz 10.0.0.0@a\n" },
};

static const struct script claims[] = {
        { "the address in a status is claimed, even if a lower one is free",
          "pool a 10.0.0.0/24\nsvc x\nsvc y\nclaim x 10.0.0.200\nalloc x\nalloc y\npools",
          "x 10.0.0.200@a\nx 10.0.0.200@a\ny 10.0.0.0@a\na 2/254\n" },
        { "two Services claim one address: the first gets it",
          "pool a 10.0.0.0/24\nsvc x\nsvc y\nclaim x 10.0.0.1\nclaim y 10.0.0.1\nalloc y",
          "x 10.0.0.1@a\ny - lost: 10.0.0.1 is used by Service d/x without a common sharing key\ny 10.0.0.0@a\n" },
        { "shared ones are claimed in any order",
          "pool a 10.0.0.0/24\nsvc x key=k ports=1\nsvc y key=k ports=2\nclaim y 10.0.0.1\nclaim x 10.0.0.1\nrestart\nclaim x 10.0.0.1\nclaim y 10.0.0.1\npools",
          "y 10.0.0.1@a\nx 10.0.0.1@a\nx 10.0.0.1@a\ny 10.0.0.1@a\na 1/255\n" },
        { "half of a pair may be lost, the other half stays",
          "pool a 10.0.0.0/24\nsvc x 46 require\nclaim x 10.0.0.7 fd00::7\nalloc x\npool b fd00::/64\ndrain",
          "x 10.0.0.7@a lost: fd00::7 is in no pool\nx 10.0.0.7@a full: pool \"a\" has no IPv6 range\nx 10.0.0.7@a,fd00::@b\n" },
        { "outside all pools",
          "pool a 10.0.0.0/24\nsvc x\nclaim x 192.0.2.1\nalloc x",
          "x - lost: 192.0.2.1 is in no pool, the nearest is pool \"a\"\nx 10.0.0.0@a\n" },
        { "autoAssign does not affect a claim",
          "pool a 10.0.0.0/24 noauto\nsvc x\nclaim x 10.0.0.5\nalloc x", "x 10.0.0.5@a\nx 10.0.0.5@a\n" },
        { "forgetting everything",
          "pool a 10.0.0.0/24\nsvc x\nsvc y\nhold x\nhold y\nforget\nstats\npools\nclaim y 10.0.0.1\npools",
          "services 0 waiting 0 held 0 cooling 0\na 0/256\ny 10.0.0.1@a\na 1/255\n" },
        { "a Service is recreated with the same name and another age",
          "pool a 10.0.0.0/32\nsvc o\nhold o\nsvc x age=5\nsvc y age=3\nalloc x\nalloc y\nsvc x age=1\nalloc x\nfree o\nwoken",
          "x - full: pool \"a\" has no free IPv4 address\ny - full: pool \"a\" has no free IPv4 address\nx - full: pool \"a\" has no free IPv4 address\nwoken d/x d/y\n" },
};

static const struct script waiting[] = {
        { "a released address wakes only the oldest Service that can use it",
          "pool a 10.0.0.0/31\npool t 10.1.0.0/32 ns=team\nsvc 1\nsvc 2\nsvc team/1\nhold 1\nhold 2\nhold team/1\n"
          "svc w1 age=30\nsvc w2 age=10\nsvc w3 age=20\nsvc 6w 6 age=1\nsvc team/w age=5\nalloc w1\nalloc w2\nalloc w3\nalloc 6w\nalloc team/w\n"
          "free 1\ndrain\nfree team/1\ndrain\nfree 2\ndrain\nwoken",
          "w1 - full: pool \"a\" has no free IPv4 address; pool \"t\" does not allow the namespace\n"
          "w2 - full: pool \"a\" has no free IPv4 address; pool \"t\" does not allow the namespace\n"
          "w3 - full: pool \"a\" has no free IPv4 address; pool \"t\" does not allow the namespace\n"
          "6w - full: pool \"a\" has no IPv6 range; pool \"t\" does not allow the namespace\n"
          "team/w - full: pool \"t\" has no free IPv4 address; pool \"a\" has no free IPv4 address\nteam/w 10.0.0.0@a\nw2 10.0.0.1@a\n"
          "woken\n" },
        { "both families must be there for RequireDualStack",
          "pool a 10.0.0.0/32\npool b fd00::/128\nsvc x\nsvc y 6\nhold x\nhold y\nsvc w 46 require\nsvc p 46 prefer age=5\nalloc w\nalloc p\nfree x\nwoken\nfree y\ndrain",
          "w - full: pool \"a\" has no free IPv4 address; pool \"b\" has no free IPv6 address; pool \"a\" has no IPv6 range; pool \"b\" has no IPv4 range\n"
          "p - full: pool \"a\" has no free IPv4 address; pool \"b\" has no free IPv6 address; pool \"a\" has no IPv6 range; pool \"b\" has no IPv4 range\n"
          "woken d/p\nw 10.0.0.0@a,fd00::@b\n" },
        { "RequireDualStack is not woken if one family is used up before the other is released",
          "pool a 10.0.0.0/32 fd00::/128\nsvc x 6\nhold x\nsvc y 46 require\nalloc y\nsvc z\nhold z\nfree x\nwoken\nfree z\ndrain",
          "y - full: pool \"a\" has no free IPv6 address\nwoken\ny 10.0.0.0@a,fd00::@a\n" },
        { "a request that no freed address can meet waits for the configuration alone",
          "pool a 10.0.0.0-10.0.0.2 buggy\npool t 10.1.0.0/30 ns=team\nsvc x\nsvc team/v\nhold x\nhold team/v\nsvc y ip=10.0.0.0\n"
          "svc z ip=10.1.0.1\nsvc u ip=10.9.0.0\nhold-not y\nalloc z\nalloc u\nfree x\nfree team/v\nwoken\npool t 10.1.0.0/30\nwoken",
          "z - rejected: 10.1.0.1 is in pool \"t\", which does not allow the namespace\nu - missing: 10.9.0.0 is in no pool, the nearest is pool \"t\"\n"
          "woken\nwoken d/u d/y d/z\n" },
        { "PreferDualStack waits for the half that it lacks, in its own pool only",
          "pool a 10.0.0.0/30 fd00::/128\npool b fd01::/128\nsvc y 6\nsvc z 6\nhold y\nhold z\nsvc p 46 prefer\nalloc p\nfree z\nwoken\nfree y\ndrain\nwoken",
          "p 10.0.0.0@a without: pool \"a\" has no free IPv6 address; pool \"b\" " NOT_FIRST_POOL "\nwoken\np 10.0.0.0@a,fd00::@a\nwoken\n" },
        { "an address, freed by delete, by moving, by sharing",
          "pool a 10.0.0.0/29\nsvc x ip=10.0.0.3\nhold x\nsvc w ip=10.0.0.3 key=k ports=80\nalloc w\nsvc x ip=10.0.0.4\nalloc x\ndrain\n"
          "svc v ip=10.0.0.3 key=k ports=80 age=1\nalloc v\nsvc w ip=10.0.0.3 key=k ports=81\nalloc w\ndrain",
          "w - conflict: 10.0.0.3 is used by Service d/x without a common sharing key\nx 10.0.0.4@a\nw 10.0.0.3@a\n"
          "v - conflict: 10.0.0.3 has port TCP 80 in use by Service d/w\nw 10.0.0.3@a\nv 10.0.0.3@a\n" },
        { "a key that appears on a full pool",
          "pool a 10.0.0.0/32\nsvc x\nhold x\nsvc w key=k ports=80\nsvc v ports=81\nalloc w\nalloc v\nsvc x key=k ports=82\nalloc x\ndrain",
          "w - full: pool \"a\" has no free IPv4 address\nv - full: pool \"a\" has no free IPv4 address\nx 10.0.0.0@a\nw 10.0.0.0@a\n" },
        { "one of several leaves: its port, not its address, is free",
          "pool a 10.0.0.0/32\nsvc x key=k ports=80\nsvc y key=k ports=81\nhold x\nhold y\nsvc w key=k ports=80\nsvc v key=j ports=80\nalloc w\nalloc v\nfree x\ndrain\nfree y\nfree w\ndrain",
          "w - full: pool \"a\" has no free IPv4 address; 10.0.0.0 has port TCP 80 in use by Service d/x\n"
          "v - full: pool \"a\" has no free IPv4 address; 10.0.0.0 is used by Service d/x with another sharing key\n"
          "w 10.0.0.0@a | v - full: pool \"a\" has no free IPv4 address; 10.0.0.0 is used by Service d/w with another sharing key\n"
          "v 10.0.0.0@a\n" },
        { "an address gets a new owner: the Service that requested it is woken once",
          "pool a 10.0.0.0/32\nsvc x\nsvc y\nsvc z ip=10.0.0.0\nhold x\nhold-not y\nalloc z\nfree x\ndrain\nwoken\nfree y\ndrain",
          "z - conflict: 10.0.0.0 is used by Service d/x without a common sharing key\n"
          "y 10.0.0.0@a | z - conflict: 10.0.0.0 is used by Service d/y without a common sharing key\nwoken\nz 10.0.0.0@a\n" },
        { "the oldest owner of a shared address leaves: the message names the next owner and its port",
          "pool a 10.0.0.0/32\nsvc x key=k ports=80,81\nsvc y key=k ports=82\nsvc z key=k ip=10.0.0.0 ports=81,82\nhold x\nhold y\n"
          "alloc z\nfree x\ndrain\nwoken",
          "z - conflict: 10.0.0.0 has port TCP 81 in use by Service d/x\n"
          "z - conflict: 10.0.0.0 has port TCP 82 in use by Service d/y\nwoken\n" },
        { "one of several moves to others with the same key: its port is offered",
          "pool a 10.0.0.0/31\nsvc x key=k ports=80 ip=10.0.0.0\nsvc y key=k ports=81 ip=10.0.0.0\nsvc z key=k ports=82 ip=10.0.0.1\n"
          "svc w key=k ports=80 ip=10.0.0.0\nhold x\nhold y\nhold z\nalloc w\nsvc x key=k ports=80 ip=10.0.0.1\nalloc x\ndrain",
          "w - conflict: 10.0.0.0 has port TCP 80 in use by Service d/x\nx 10.0.0.1@a\nw 10.0.0.0@a\n" },
        { "a woken Service releases an address for an older one",
          "pool a 10.0.0.0/32\npool b 10.1.0.0/32\nsvc w age=2\nhold w\nsvc y pool=b\nhold y\nsvc v pool=a age=1\nhold-not v\n"
          "svc w pool=b age=2\nhold-not w\nfree y\ndrain\nwoken",
          "w 10.1.0.0@b | v 10.0.0.0@a\nwoken\n" },
        { "an address is released while a pool change is planned: the oldest Service gets it, although already rejected",
          "pool a 10.0.0.0/32\nsvc x\nhold x\nsvc w1 age=1\nsvc w2 age=2\nhold-not w1\nhold-not w2\npool b fd00::/126\nstep\nfree x\ndrain\nwoken",
          "w1 - full: pool \"a\" has no free IPv4 address; pool \"b\" has no IPv4 range\n"
          "w1 10.0.0.0@a | w2 - full: pool \"a\" has no free IPv4 address; pool \"b\" has no IPv4 range\nwoken\n" },
        { "a request for a node's address waits like any other, and is not woken by other releases",
          "nodes 10.0.0.1\npool a 10.0.0.0/30\nsvc x\nhold x\nsvc o ip=10.0.0.1\nhold o\nsvc y ip=10.0.0.1\nsvc z ip=10.0.0.1\nalloc y\nalloc z\n"
          "free x\nwoken\nfree o\ndrain",
          "y - conflict: 10.0.0.1 is used by Service d/o without a common sharing key\n"
          "z - conflict: 10.0.0.1 is used by Service d/o without a common sharing key\nwoken\n"
          "y 10.0.0.1@a | z - conflict: 10.0.0.1 is used by Service d/y without a common sharing key\n" },
        { "a node's address can be swapped, and cannot be requested if the pool reserves it",
          "nodes 10.0.0.1 10.0.0.2\npool a 10.0.0.0/30 reserve=10.0.0.2\nsvc x\nsvc y ip=10.0.0.1\nhold x\nhold y\nsvc x ip=10.0.0.1\nalloc x\n"
          "svc y ip=10.0.0.0\nalloc y\nshow x\nsvc z ip=10.0.0.2\nalloc z",
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\ny 10.0.0.0@a\nx 10.0.0.1@a\n"
          "z - full: 10.0.0.2 is reserved in pool \"a\"\n" },
        { "a Service that lost a node's address gets it back only on request",
          "nodes 10.0.0.1\npool a 10.0.0.0/30\nsvc x ip=10.0.0.1\nhold x\nnopool a\npool a 10.0.0.0/30\nsvc x\nalloc x",
          "x 10.0.0.0@a\n" },
        { "no Service is woken without need, or twice for one release",
          "pool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\nhold y\nsvc w ip=10.0.0.1\nsvc n ip=10.9.9.9\nalloc w\nalloc n\nfree x\nwoken\nfree y\nwoken\nwoken",
          "w - conflict: 10.0.0.1 is used by Service d/y without a common sharing key\nn - missing: 10.9.9.9 is in no pool, the nearest is pool \"a\"\n"
          "woken\nwoken d/w\nwoken\n" },
        { "a Service that is deleted or stops waiting leaves the queue",
          "pool a 10.0.0.0/32\nsvc x\nhold x\nsvc w\nsvc v\nalloc w\nalloc v\nstats\nfree w\nquit v\nstats\nfree x\nwoken",
          "w - full: pool \"a\" has no free IPv4 address\nv - full: pool \"a\" has no free IPv4 address\nservices 3 waiting 2 held 1 cooling 0\n"
          "services 2 waiting 0 held 1 cooling 0\nwoken\n" },
        { "several freed at once: as many are woken, oldest first",
          "pool a 10.0.0.0/30\nsvc 1\nsvc 2\nsvc 3\nsvc 4\nhold 1\nhold 2\nhold 3\nhold 4\nsvc w1\nsvc w2\nsvc w3\nhold-not w1\nhold-not w2\nhold-not w3\nfree 4\nfree 2\ndrain",
          "w1 10.0.0.1@a | w2 10.0.0.3@a\n" },
};

static const struct script explaining[] = {
        { "a full pool, and the Service with the same key uses the port",
          "pool p 10.0.0.1/32\nsvc a key=edge ports=443\nhold a\nsvc b key=edge ports=80,443\nalloc b",
          "b - full: pool \"p\" has no free IPv4 address; 10.0.0.1 has port TCP 443 in use by Service d/a\n" },
        { "a full pool and a mistyped key: the most similar key is named",
          "pool p 10.0.0.0-10.0.0.2\nsvc a key=dns\nsvc b key=edge\nsvc c key=web\nhold a\nhold b\nhold c\nsvc d key=egde\nalloc d",
          "d - full: pool \"p\" has no free IPv4 address; 10.0.0.1 is used by Service d/b with another sharing key\n" },
        { "full, and the traffic policy differs",
          "pool p 10.0.0.0/31\nsvc a key=edge ports=443\nsvc b key=edgy\nhold b\nhold a\nsvc d key=edge ports=80 local sel=a:b\nalloc d",
          "d - full: pool \"p\" has no free IPv4 address; 10.0.0.1 is used by Service d/a with another traffic policy or selector\n" },
        { "a full pool whose owners have no key: keys in other Services' pools are not suggested",
          "pool p 10.0.0.0/31\npool q 10.1.0.0/32 ns=team\nsvc a\nsvc b\nsvc team/c key=edge\nhold a\nhold b\nhold team/c\nsvc d key=edge\nalloc d",
          "d - full: pool \"p\" has no free IPv4 address; pool \"q\" does not allow the namespace\n" },
        { "of two families the one that is missing",
          "pool p 10.0.0.0/30 fd00::/128\nsvc a 6 key=edge ports=443\nhold a\nsvc b 46 prefer key=edge ports=443\nalloc b",
          "b 10.0.0.0@p without: pool \"p\" has no free IPv6 address; fd00:: has port TCP 443 in use by Service d/a\n" },
        { "the owner of a port changes: each waiting Service is woken once",
          "pool p 10.0.0.0/32\nsvc a key=k ports=80\nsvc b key=k ports=81\nhold a\nhold b\nsvc c key=k ports=80 age=1\nsvc d key=k ports=80 age=2\n"
          "alloc d\nfree a\nhold c\ndrain\nwoken",
          "d - full: pool \"p\" has no free IPv4 address; 10.0.0.0 has port TCP 80 in use by Service d/a\n"
          "d - full: pool \"p\" has no free IPv4 address; 10.0.0.0 has port TCP 80 in use by Service d/c\nwoken\n" },
        { "pools that do not allow the Service are counted, and never hide the relevant pool",
          "pool o00 10.9.0.0/32 ns=team\npool o01 10.9.1.0/32 ns=team\npool o02 10.9.2.0/32 ns=team\npool o03 10.9.3.0/32 ns=team\n"
          "pool o04 10.9.4.0/32 ns=team\npool o05 10.9.5.0/32 ns=team\npool o06 10.9.6.0/32 ns=team\npool o07 10.9.7.0/32 ns=team\n"
          "pool o08 10.9.8.0/32 ns=team\npool o09 10.9.9.0/32 ns=team\npool o10 10.9.10.0/32 ns=team\npool o11 10.9.11.0/32 ns=team\n"
          "pool o12 10.9.12.0/32 ns=team\npool o13 10.9.13.0/32 ns=team\npool o14 10.9.14.0/32 ns=team\npool o15 10.9.15.0/32 ns=team\n"
          "pool o16 10.9.16.0/32 ns=team\npool o17 10.9.17.0/32 ns=team\npool o18 10.9.18.0/32 ns=team\npool o19 10.9.19.0/32 ns=team\n"
          "pool o20 10.9.20.0/32 ns=team\npool o21 10.9.21.0/32 ns=team\npool o22 10.9.22.0/32 ns=team\npool o23 10.9.23.0/32 ns=team\n"
          "pool o24 10.9.24.0/32 ns=team\npool o25 10.9.25.0/32 ns=team\npool o26 10.9.26.0/32 ns=team\npool o27 10.9.27.0/32 ns=team\n"
          "pool o28 10.9.28.0/32 ns=team\npool s00 10.8.0.0/32 svcsel=a:b\npool s01 10.8.1.0/32 svcsel=a:b\n"
          "pool s02 10.8.2.0/32 svcsel=a:b\npool z 10.0.0.0/32\npool zz 10.0.1.0/32 noauto\nsvc a\nhold a\nsvc b\nalloc b",
          "b - full: pool \"z\" has no free IPv4 address; pool \"zz\" assigns addresses only on request (autoAssign is false); 29 pools are for other namespaces; 3 pools are for other Services\n" },
};

static const struct script exchanging[] = {
        { "two Services request each other's address: the second request swaps them",
          "pool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\nhold y\nsvc x ip=10.0.0.1\nalloc x\nsvc y ip=10.0.0.0\nalloc y\nshow x\ndrain\nwoken\npools",
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\ny 10.0.0.0@a\nx 10.0.0.1@a\n"
          "x 10.0.0.1@a\nwoken\na 2/0\n" },
        { "a cycle of three swaps, although an older Service requests one of its addresses",
          "pool a 10.0.0.0-10.0.0.2\nsvc x\nsvc y\nsvc z\nhold x\nhold y\nhold z\nsvc w age=1\nhold-not w\nsvc v ip=10.0.0.1 age=1\nalloc v\n"
          "svc x ip=10.0.0.1\nsvc y ip=10.0.0.2\nsvc z ip=10.0.0.0\nalloc x\nalloc y\nalloc z\ndrain\nwoken",
          "v - conflict: 10.0.0.1 is used by Service d/y without a common sharing key\n"
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\n"
          "y 10.0.0.1@a conflict: 10.0.0.2 is used by Service d/z without a common sharing key\nz 10.0.0.0@a\n"
          "x 10.0.0.1@a | y 10.0.0.2@a | v - conflict: 10.0.0.1 is used by Service d/x without a common sharing key\nwoken\n" },
        { "pairs of addresses; one of the new ones is free",
          "pool a 10.0.0.0/31 fd00::/126\nsvc x 46 require\nsvc y 46 require\nhold x\nhold y\nsvc x 46 require ip=10.0.0.1,fd00::1\nalloc x\n"
          "svc y 46 require ip=10.0.0.0,fd00::3\nalloc y\ndrain\npools",
          "x 10.0.0.0@a,fd00::@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key; fd00::1 is used by Service d/y without a common sharing key\n"
          "y 10.0.0.0@a,fd00::3@a\nx 10.0.0.1@a,fd00::1@a\na 2/0 2/2\n" },
        { "a shared address is swapped only if both owners leave it",
          "pool a 10.0.0.0/31\nsvc x key=k ports=80 ip=10.0.0.0\nsvc y key=k ports=81 ip=10.0.0.0\nsvc z ip=10.0.0.1\nhold x\nhold y\nhold z\n"
          "svc z ip=10.0.0.0\nalloc z\nsvc x key=k ports=80 ip=10.0.0.1\nalloc x\nsvc y key=k ports=81 ip=10.0.0.1\nalloc y\ndrain\npools",
          "z 10.0.0.1@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\n"
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/z without a common sharing key\ny 10.0.0.1@a\n"
          "x 10.0.0.1@a | z 10.0.0.0@a\na 2/0\n" },
        { "two Services request the address of a third",
          "pool a 10.0.0.0-10.0.0.2\nsvc x\nsvc y\nsvc z\nhold x\nhold y\nhold z\nsvc y ip=10.0.0.0\nalloc y\nsvc z ip=10.0.0.0\nalloc z\n"
          "svc x ip=10.0.0.2\nalloc x\ndrain",
          "y 10.0.0.1@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\n"
          "z 10.0.0.2@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\nx 10.0.0.2@a\n"
          "z 10.0.0.0@a | y 10.0.0.1@a conflict: 10.0.0.0 is used by Service d/z without a common sharing key\n" },
        { "a Service that has withdrawn its request is not swapped",
          "pool a 10.0.0.0/31\nsvc x\nsvc y\nhold x\nhold y\nsvc x ip=10.0.0.1\nalloc x\nsvc x\nalloc x\nsvc y ip=10.0.0.0\nalloc y\nshow x\nwoken",
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\nx 10.0.0.0@a\n"
          "y 10.0.0.1@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\nx 10.0.0.0@a\nwoken\n" },
        { "a Service whose changed request is not yet planned is not swapped",
          "pool a 10.0.0.0/30\nsvc x\nsvc y\nhold x\nhold y\nsvc x ip=10.0.0.1\nalloc x\nsvc x ip=10.0.0.2\nsvc y ip=10.0.0.0\nalloc y\nalloc x\ndrain",
          "x 10.0.0.0@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key\n"
          "y 10.0.0.1@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\nx 10.0.0.2@a\ny 10.0.0.0@a\n" },
        { "an address in its reuse delay is not used for a swap",
          "delay 1000\npool a 10.0.0.0-10.0.0.2 fd00::/126\nsvc x 46 require\nsvc y 46 require\nhold x\nhold y\nsvc z 6 ip=fd00::2\nhold z\nfree z\n"
          "svc x 46 require ip=10.0.0.1,fd00::2\nalloc x\nsvc y 46 require ip=10.0.0.0,fd00::1\nalloc y\ntick 1000\ndrain\nstats",
          "x 10.0.0.0@a,fd00::@a conflict: 10.0.0.1 is used by Service d/y without a common sharing key; fd00::2 was released recently and is in its cool-down (--reuse-delay)\n"
          "y 10.0.0.1@a,fd00::1@a conflict: 10.0.0.0 is used by Service d/x without a common sharing key\n"
          "x 10.0.0.1@a,fd00::2@a | y 10.0.0.0@a,fd00::1@a\nservices 2 waiting 0 held 4 cooling 1\n" },
};
/* clang-format on */

SCRIPTS(choosing)
SCRIPTS(requests)
SCRIPTS(dual)
SCRIPTS(sharing)
SCRIPTS(claims)
SCRIPTS(waiting)
SCRIPTS(explaining)
SCRIPTS(exchanging)

UNIT_MAIN();
