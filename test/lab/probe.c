/* SPDX-License-Identifier: Apache-2.0 */
/* probe - sends ARP or NDP requests from a raw socket to find out which host announces an IP, and prints the
 * results as one JSON object.
 *
 *   probe ratio IF COUNT A B
 * Sends one request at a time, alternating between A and B, and reports the reply latency of both.
 *
 *   probe watch IF MS EVERY ADDR...
 * Sends a request for every address each EVERY ms (fractions allowed) for MS ms, or until SIGTERM. Reports
 * which MAC replied when, the requests that two MACs answered, and silences. A silence lasts from the first
 * unanswered request to the next reply. Replies carry the kernel's receive timestamp, so scheduling delays of
 * this program do not count as silence.
 *
 * The MAC of a reply is its ARP sender hardware address or its NDP target link-layer address, because a
 * standby may reply on the owner's behalf from its own Ethernet address. An address moves when a request is
 * answered, but not by the MAC that the address resolved to before. A handover during which both nodes reply
 * is therefore one move. The old owner may be slow to read that it has lost the address, so its replies are no move back for
 * LATE_REPLY_NS, unless it has announced the address again.
 *
 *   probe load IF MS RATE ADDR...
 * Sends RATE requests per second, cycling through the addresses, and reports how many were answered.
 *
 * ADDR is IPv4 (ARP, RFC 826) or IPv6 (neighbor solicitation, RFC 4861), and IF must have an address of the
 * same family. The program shares no code with the product, so that it is an independent observer for the
 * lab's tests and benchmarks. */
#include <arpa/inet.h>
#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

constexpr int ADDRS_MAX = 2048;
constexpr int EVENTS_MAX = 256;
constexpr int MACS_MAX = 16;
constexpr unsigned LATE_REPLY_NS = 500000000;

struct addr {
        bool v6;
        uint8_t b[16];
        char text[INET6_ADDRSTRLEN];
};

struct responder { /* What one MAC has claimed for one address. */
        uint8_t mac[6];
        uint64_t replies, announcements;
        uint64_t first_at, last_at; /* Times in ns of the first and the latest reply or announcement. */
};

struct target {
        struct addr addr;
        /* Numbers of requests sent, answered, and answered by two MACs. */
        uint64_t sent, answered, duplicated;
        /* Times in ns of the current request, the first reply and the latest reply. */
        uint64_t sent_at, first_at, last_at;
        /* Time in ns of the first request that is still unanswered; 0 if there is none. */
        uint64_t silent_since;
        uint64_t longest_silence, longest_silence_at; /* Duration and start of the longest silence, in ns. */
        bool has_reply; /* The current request has been answered. */
        uint8_t reply_mac[6];
        uint64_t first_duplicate_at, last_duplicate_at;
        bool has_duplicate; /* The current request has been answered by two different MACs. */
        /* Split-brain periods, during which every request was answered by two MACs or not at all. In ns: the
         * start of the current period, and the duration and start of the longest period. */
        uint64_t duplicate_since, longest_duplicate, longest_duplicate_at;
        struct {
                uint64_t at;
                uint8_t mac[6];
                bool unsolicited;
                /* One entry for each change of the replying MAC and each unsolicited announcement. */
        } events[EVENTS_MAX];
        size_t n_events;
        uint8_t current_mac[6];
        uint64_t unsolicited;
        struct responder responders[MACS_MAX];
        size_t n_responders;
        /* The MAC that the address resolves to, and the first other MAC that answered the current request. */
        const struct responder *owner, *challenger;
        /* The owner before the last move, until it announces the address; or nullptr. */
        const struct responder *old_owner;
        bool owner_replied; /* The owner has answered the current request. */
        uint64_t moves, last_move_at;
};

static int fd, ifindex;
static uint8_t my_mac[6], my4[4], my6[16];
static struct target *targets;
static size_t n_targets;
static uint64_t start_ns;
static volatile sig_atomic_t stop_requested;

static void on_term(int)
{
        stop_requested = 1;
}

static uint64_t now_ns(void)
{
        struct timespec ts;

        clock_gettime(CLOCK_MONOTONIC, &ts);
        return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

static void die(const char *what)
{
        fprintf(stderr, "probe: %s: %s\n", what, strerror(errno));
        exit(1);
}

static struct addr addr_parse(const char *text)
{
        struct addr a = {};

        (void)snprintf(a.text, sizeof(a.text), "%s", text);
        a.v6 = strchr(text, ':') != nullptr;
        if (inet_pton(a.v6 ? AF_INET6 : AF_INET, text, a.b) != 1) {
                fprintf(stderr, "probe: '%s' is no address\n", text);
                exit(2);
        }
        return a;
}

static void open_link(const char *name)
{
        struct sockaddr_ll ll = { .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_ALL) };
        struct ifreq ifr = {};
        struct ifaddrs *all;
        int big = 4 << 20;

        fd = socket(AF_PACKET, SOCK_RAW | SOCK_CLOEXEC, 0);
        if (fd < 0)
                die("socket");
        (void)snprintf(ifr.ifr_name, sizeof(ifr.ifr_name), "%s", name);
        if (ioctl(fd, SIOCGIFHWADDR, &ifr) < 0)
                die(name);
        memcpy(my_mac, ifr.ifr_hwaddr.sa_data, 6);
        ifindex = (int)if_nametoindex(name);
        ll.sll_ifindex = ifindex;
        (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &big, sizeof(big));
        if (setsockopt(fd, SOL_SOCKET, SO_TIMESTAMPNS, &(int){ 1 }, sizeof(int)) < 0)
                die("SO_TIMESTAMPNS");
        if (bind(fd, (struct sockaddr *)&ll, sizeof(ll)) < 0)
                die("bind");
        if (getifaddrs(&all) < 0)
                die("getifaddrs");
        for (struct ifaddrs *a = all; a; a = a->ifa_next) {
                if (!a->ifa_addr || strcmp(a->ifa_name, name) != 0)
                        continue;
                if (a->ifa_addr->sa_family == AF_INET)
                        memcpy(my4, &((struct sockaddr_in *)(void *)a->ifa_addr)->sin_addr, 4);
                if (a->ifa_addr->sa_family == AF_INET6) {
                        const uint8_t *b = ((struct sockaddr_in6 *)(void *)a->ifa_addr)->sin6_addr.s6_addr;

                        /* Prefer a global address to a link-local address. */
                        if (b[0] != 0xfe || my6[0] == 0)
                                memcpy(my6, b, 16);
                }
        }
        freeifaddrs(all);
}

static uint16_t icmp6_sum(const uint8_t *ip6, const uint8_t *icmp, size_t len)
{
        uint32_t sum = (uint32_t)len + 58;

        for (size_t i = 8; i < 40; i += 2)
                sum += (uint32_t)(ip6[i] << 8 | ip6[i + 1]);
        for (size_t i = 0; i < len; i += 2)
                sum += (uint32_t)(icmp[i] << 8 | (i + 1 < len ? icmp[i + 1] : 0));
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        return (uint16_t)~sum;
}

static size_t build_request(uint8_t *f, const struct addr *a)
{
        uint16_t sum;

        memset(f, 0, 128);
        memcpy(f + 6, my_mac, 6);
        if (!a->v6) {
                static const uint8_t head[] = { 8, 6, 0, 1, 8, 0, 6, 4, 0, 1 };

                memset(f, 0xff, 6);
                memcpy(f + 12, head, sizeof(head));
                memcpy(f + 22, my_mac, 6);
                memcpy(f + 28, my4, 4);
                memcpy(f + 38, a->b, 4);
                return 60;
        }
        memcpy(f, (uint8_t[]){ 0x33, 0x33, 0xff, a->b[13], a->b[14], a->b[15] }, 6);
        memcpy(f + 12, (uint8_t[]){ 0x86, 0xdd, 0x60, 0, 0, 0, 0, 32, 58, 255 }, 10);
        memcpy(f + 22, my6, 16);
        memcpy(f + 38,
                (uint8_t[]){ 0xff, 2, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0xff, a->b[13], a->b[14], a->b[15] }, 16);
        f[54] = 135;
        memcpy(f + 62, a->b, 16);
        f[78] = 1;
        f[79] = 1;
        memcpy(f + 80, my_mac, 6);
        sum = icmp6_sum(f + 14, f + 54, 32);
        f[56] = (uint8_t)(sum >> 8);
        f[57] = (uint8_t)sum;
        return 86;
}

/* Counts a move if the current request was answered, but not by the owner. */
static void finish_request(struct target *t)
{
        if (t->challenger && !t->owner_replied) {
                if (t->owner) {
                        t->moves++;
                        t->last_move_at = t->challenger->last_at;
                }
                t->old_owner = t->owner;
                t->owner = t->challenger;
        }
        t->challenger = nullptr;
        t->owner_replied = false;
}

static void send_request(struct target *t)
{
        uint8_t f[128];
        size_t len = build_request(f, &t->addr);

        finish_request(t);
        if (t->has_reply && !t->has_duplicate)
                t->duplicate_since = 0;
        t->sent++;
        t->has_reply = t->has_duplicate = false;
        t->sent_at = now_ns();
        if (!t->silent_since)
                t->silent_since = t->sent_at;
        if (send(fd, f, len, 0) < 0 && errno != ENOBUFS && errno != ENETDOWN)
                die("send");
}

static struct target *find(bool v6, const uint8_t *b)
{
        for (size_t i = 0; i < n_targets; i++)
                if (targets[i].addr.v6 == v6 && memcmp(targets[i].addr.b, b, v6 ? 16 : 4) == 0)
                        return &targets[i];
        return nullptr;
}

static void record_responder(struct target *t, const uint8_t *mac, bool unsolicited, uint64_t at)
{
        struct responder *r = t->responders;

        while (r < t->responders + t->n_responders && memcmp(r->mac, mac, 6) != 0)
                r++;
        if (r == t->responders + MACS_MAX)
                return;
        if (r == t->responders + t->n_responders) {
                t->n_responders++;
                memcpy(r->mac, mac, 6);
                r->first_at = at;
        }
        r->last_at = at;
        if (unsolicited) {
                r->announcements++;
                if (r == t->old_owner)
                        t->old_owner = nullptr;
                return;
        }
        r->replies++;
        const bool is_late = r == t->old_owner && at < t->last_move_at + LATE_REPLY_NS;

        if (is_late)
                return;
        if (r == t->owner)
                t->owner_replied = true;
        else if (!t->challenger)
                t->challenger = r;
}

static void record_reply(struct target *t, const uint8_t *mac, bool unsolicited, uint64_t at)
{
        record_responder(t, mac, unsolicited, at);
        if (memcmp(t->current_mac, mac, 6) != 0 || unsolicited) {
                if (t->n_events < EVENTS_MAX) {
                        t->events[t->n_events].at = at;
                        t->events[t->n_events].unsolicited = unsolicited;
                        memcpy(t->events[t->n_events++].mac, mac, 6);
                }
                memcpy(t->current_mac, mac, 6);
        }
        if (unsolicited) {
                t->unsolicited++;
                return;
        }
        if (t->silent_since && at > t->silent_since && at - t->silent_since > t->longest_silence) {
                t->longest_silence_at = t->silent_since;
                t->longest_silence = at - t->longest_silence_at;
        }
        t->silent_since = 0;
        if (!t->first_at)
                t->first_at = at;
        t->last_at = at;
        if (at < t->sent_at) {
                /* The reply belongs to an earlier request: the next request was sent before the reply was
                 * read. */
                t->silent_since = t->sent_at;
                return;
        }
        if (!t->has_reply) {
                t->has_reply = true;
                t->answered++;
                memcpy(t->reply_mac, mac, 6);
        } else if (memcmp(t->reply_mac, mac, 6) != 0) {
                t->duplicated++;
                t->has_duplicate = true;
                if (!t->first_duplicate_at)
                        t->first_duplicate_at = at;
                t->last_duplicate_at = at;
                if (!t->duplicate_since)
                        t->duplicate_since = t->sent_at;
                if (at - t->duplicate_since > t->longest_duplicate) {
                        t->longest_duplicate = at - t->duplicate_since;
                        t->longest_duplicate_at = t->duplicate_since;
                }
        }
}

/* Returns the time at which the kernel received the frame, converted to the monotonic clock. */
static uint64_t receive_time(struct msghdr *m)
{
        uint64_t now = now_ns(), age;
        struct timespec real, came;

        clock_gettime(CLOCK_REALTIME, &real);
        for (struct cmsghdr *c = CMSG_FIRSTHDR(m); c; c = CMSG_NXTHDR(m, c)) {
                if (c->cmsg_level != SOL_SOCKET || c->cmsg_type != SO_TIMESTAMPNS)
                        continue;
                memcpy(&came, CMSG_DATA(c), sizeof(came));
                age = (uint64_t)((real.tv_sec - came.tv_sec) * 1000000000 + real.tv_nsec - came.tv_nsec);
                /* An implausible age means that the wall clock was changed in the meantime. */
                return age < 1000000000u ? now - age : now;
        }
        return now;
}

/* Reads one frame if any arrives before @until. Returns true if the frame is a solicited reply for @only, or
 * for any target if @only is nullptr. */
static bool receive_frame(uint64_t until, const struct target *only)
{
        struct pollfd p = { .fd = fd, .events = POLLIN };
        struct sockaddr_ll from;
        uint64_t now = now_ns();
        struct timespec wait = {};
        uint8_t f[2048];
        alignas(struct cmsghdr) char room[128];
        struct iovec io = { f, sizeof(f) };
        struct msghdr m = { .msg_name = &from,
                .msg_namelen = sizeof(from),
                .msg_iov = &io,
                .msg_iovlen = 1,
                .msg_control = room,
                .msg_controllen = sizeof(room) };
        struct target *t = nullptr;
        bool unsolicited = false;
        const uint8_t *mac = nullptr;
        ssize_t n;

        if (now < until) {
                wait.tv_sec = (time_t)((until - now) / 1000000000u);
                wait.tv_nsec = (long)((until - now) % 1000000000u);
        }
        if (ppoll(&p, 1, &wait, nullptr) <= 0)
                return false;
        n = recvmsg(fd, &m, MSG_DONTWAIT);
        if (n < 42 || from.sll_pkttype == PACKET_OUTGOING)
                return false;
        now = receive_time(&m);
        if (f[12] == 8 && f[13] == 6 && memcmp(f + 28, my4, 4) != 0) {
                bool to_me = f[21] == 2 && memcmp(f + 38, my4, 4) == 0 && memcmp(f, my_mac, 6) == 0;

                t = find(false, f + 28);
                mac = f + 22;
                unsolicited = !to_me;
        } else if (f[12] == 0x86 && f[13] == 0xdd && n >= 86 && f[20] == 58 && f[54] == 136) {
                t = find(true, f + 62);
                mac = f + 80;
                unsolicited = !(f[58] & 0x40);
        }
        if (!t)
                return false;
        record_reply(t, mac, unsolicited, now);
        return !unsolicited && (!only || t == only);
}

static void print_mac(const uint8_t *m)
{
        printf("\"%02x:%02x:%02x:%02x:%02x:%02x\"", m[0], m[1], m[2], m[3], m[4], m[5]);
}

static double ms(uint64_t ns)
{
        return (double)ns / 1e6;
}

/* Returns the time since the start of the run, or -1 for the time 0, which stands for "never". */
static double elapsed_ms(uint64_t at)
{
        return at ? ms(at - start_ns) : -1.0;
}

static void print_responders(const struct target *t)
{
        printf("\"started_ms\": %.3f, \"moves\": %lu, \"last_move_ms\": %.3f, \"macs\": {", ms(start_ns),
                t->moves, elapsed_ms(t->last_move_at));
        for (size_t i = 0; i < t->n_responders; i++) {
                const struct responder *r = &t->responders[i];

                printf("%s", i ? ", " : "");
                print_mac(r->mac);
                printf(": {\"replies\": %lu, \"announcements\": %lu, \"first_ms\": %.3f, \"last_ms\": %.3f}",
                        r->replies, r->announcements, elapsed_ms(r->first_at), elapsed_ms(r->last_at));
        }
        printf("}");
}

static void print_targets(uint64_t rounds, uint64_t longest_pause)
{
        printf("{\"rounds\": %lu, \"longest_pause_ms\": %.3f, \"targets\": [", rounds, ms(longest_pause));
        for (size_t i = 0; i < n_targets; i++) {
                struct target *t = &targets[i];

                printf("%s\n  {\"address\": \"%s\", \"asked\": %lu, \"answered\": %lu, \"doubled\": %lu, "
                       "\"double_ms\": %.3f, \"longest_double_ms\": %.3f, \"first_ms\": %.3f, \"last_ms\": %.3f, \"longest_silence_ms\": %.3f, "
                       "\"longest_silence_at_ms\": %.3f, \"longest_double_at_ms\": %.3f, \"unsolicited\": %lu, \"events\": [",
                        i ? "," : "", t->addr.text, t->sent, t->answered, t->duplicated,
                        ms(t->last_duplicate_at - t->first_duplicate_at), ms(t->longest_duplicate),
                        t->first_at ? ms(t->first_at - start_ns) : -1.0,
                        t->last_at ? ms(t->last_at - start_ns) : -1.0, ms(t->longest_silence),
                        t->longest_silence_at ? ms(t->longest_silence_at - start_ns) : 0.0,
                        t->longest_duplicate_at ? ms(t->longest_duplicate_at - start_ns) : 0.0,
                        t->unsolicited);
                for (size_t e = 0; e < t->n_events; e++) {
                        printf("%s{\"ms\": %.3f, \"unsolicited\": %s, \"mac\": ", e ? ", " : "",
                                ms(t->events[e].at - start_ns), t->events[e].unsolicited ? "true" : "false");
                        print_mac(t->events[e].mac);
                        printf("}");
                }
                printf("], ");
                print_responders(t);
                printf("}");
        }
        printf("]}\n");
}

static int cmp_u64(const void *a, const void *b)
{
        const uint64_t *x = a, *y = b;

        return (*x > *y) - (*x < *y);
}

static int compare_latency(unsigned count)
{
        uint64_t *took[2] = { calloc(count, sizeof(uint64_t)), calloc(count, sizeof(uint64_t)) };
        unsigned n[2] = {}, lost[2] = {};

        if (!took[0] || !took[1])
                die("memory");
        for (unsigned i = 0; i < count * 2; i++) {
                struct target *t = &targets[i % 2];
                uint64_t until;

                send_request(t);
                until = t->sent_at + 200000000u;
                while (!t->has_reply && now_ns() < until)
                        (void)receive_frame(until, t);
                if (t->has_reply)
                        took[i % 2][n[i % 2]++] = t->last_at - t->sent_at;
                else
                        lost[i % 2]++;
                /* Let the responder become idle, so that every measurement starts from the same state. */
                (void)usleep(300);
        }
        printf("{");
        for (int k = 0; k < 2; k++) {
                qsort(took[k], n[k], sizeof(uint64_t), cmp_u64);
                printf("%s\"%s\": {\"answered\": %u, \"lost\": %u, \"p50_us\": %.2f, \"p90_us\": %.2f, \"p99_us\": %.2f}",
                        k ? ", " : "", k ? "b" : "a", n[k], lost[k],
                        n[k] ? (double)took[k][n[k] / 2] / 1e3 : -1,
                        n[k] ? (double)took[k][n[k] * 9 / 10] / 1e3 : -1,
                        n[k] ? (double)took[k][n[k] * 99 / 100] / 1e3 : -1);
                free(took[k]);
        }
        printf("}\n");
        return 0;
}

static int watch(double total_ms, double every_ms)
{
        uint64_t end = start_ns + (uint64_t)(total_ms * 1e6), step = (uint64_t)(every_ms * 1e6),
                 due = start_ns;
        uint64_t rounds = 0, last = start_ns, longest = 0;

        while (now_ns() < end && !stop_requested) {
                if (now_ns() >= due) {
                        longest = now_ns() - last > longest ? now_ns() - last : longest;
                        last = now_ns();
                        rounds++;
                        for (size_t i = 0; i < n_targets; i++)
                                send_request(&targets[i]);
                        due = now_ns() + step;
                }
                (void)receive_frame(due < end ? due : end, nullptr);
        }
        for (size_t i = 0; i < n_targets; i++) {
                /* A silence that lasts until the end of the run counts too. */
                struct target *t = &targets[i];
                if (t->silent_since && now_ns() - t->silent_since > t->longest_silence) {
                        t->longest_silence = now_ns() - t->silent_since;
                        t->longest_silence_at = t->silent_since;
                }
        }
        print_targets(rounds, longest);
        return 0;
}

static int load(double total_ms, double rate)
{
        uint64_t end = start_ns + (uint64_t)(total_ms * 1e6), gap = (uint64_t)(1e9 / rate), due = start_ns;
        uint64_t sent = 0, answered = 0, silent = 0;
        size_t next = 0;

        while (now_ns() < end) {
                if (now_ns() >= due) {
                        send_request(&targets[next]);
                        next = (next + 1) % n_targets;
                        /* Late requests are caught up, so that the average rate is the requested rate. */
                        due += gap;
                        sent++;
                }
                while (receive_frame(0, nullptr))
                        ;
                if (now_ns() + 200000u < due)
                        (void)receive_frame(due, nullptr);
        }
        end = now_ns() + 500000000u;
        while (now_ns() < end)
                (void)receive_frame(end, nullptr);
        for (size_t i = 0; i < n_targets; i++) {
                answered += targets[i].answered;
                silent += targets[i].answered == 0;
        }
        printf("{\"asked\": %lu, \"answered\": %lu, \"silent_addresses\": %lu}\n", sent, answered, silent);
        return 0;
}

int main(int argc, char **argv)
{
        if (argc < 5) {
                fprintf(stderr,
                        "usage: probe ratio IF COUNT A B | watch IF MS EVERY_MS ADDR... | "
                        "load IF MS RATE ADDR...\n");
                return 2;
        }
        open_link(argv[2]);
        targets = calloc(ADDRS_MAX, sizeof(*targets));
        if (!targets)
                die("memory");
        for (int i = strcmp(argv[1], "ratio") == 0 ? 4 : 5; i < argc && n_targets < ADDRS_MAX; i++)
                targets[n_targets++].addr = addr_parse(argv[i]);
        if (n_targets == 0)
                return 2;
        (void)signal(SIGTERM, on_term);
        start_ns = now_ns();
        if (strcmp(argv[1], "ratio") == 0 && n_targets == 2)
                return compare_latency((unsigned)strtoul(argv[3], nullptr, 10));
        if (strcmp(argv[1], "watch") == 0)
                return watch(strtod(argv[3], nullptr), strtod(argv[4], nullptr));
        if (strcmp(argv[1], "load") == 0)
                return load(strtod(argv[3], nullptr), strtod(argv[4], nullptr));
        return 2;
}
