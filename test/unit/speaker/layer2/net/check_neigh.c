/* SPDX-License-Identifier: Apache-2.0 */
/* Tests the parser of rtnetlink neighbor dumps, and reading the kernel's table. */
#include "speaker/layer2/net/neigh.h"

#include <errno.h>
#include <linux/neighbour.h>
#include <linux/rtnetlink.h>
#include <stdlib.h>
#include <string.h>

#include "test/lib/unit.h"

static const uint8_t mac[6] = { 2, 0, 0, 0, 0, 7 };

static struct message {
        alignas(struct nlmsghdr) uint8_t bytes[512];
        size_t n;
} message;

static struct {
        unsigned n;
        struct ip ip;
        uint8_t mac[6];
} found;

static void on_found(void *ctx, const struct ip *ip, const uint8_t at[static 6])
{
        ck_assert_ptr_eq(ctx, &found);
        found.n++;
        found.ip = *ip;
        memcpy(found.mac, at, 6);
}

static struct nlmsghdr *begin(uint16_t type, size_t body)
{
        struct nlmsghdr *h = (struct nlmsghdr *)(message.bytes + message.n);

        *h = (struct nlmsghdr){ .nlmsg_len = (uint32_t)NLMSG_LENGTH(body), .nlmsg_type = type };
        message.n += NLMSG_SPACE(body);
        return h;
}

static void attribute(struct nlmsghdr *h, uint16_t type, const void *bytes, size_t n)
{
        struct rtattr *a = (struct rtattr *)(message.bytes + message.n);

        *a = (struct rtattr){ .rta_len = (uint16_t)RTA_LENGTH(n), .rta_type = type };
        memcpy(RTA_DATA(a), bytes, n);
        message.n += RTA_SPACE(n);
        h->nlmsg_len = (uint32_t)(message.bytes + message.n - (uint8_t *)h);
}

static void add_neighbor(uint16_t state, const char *text, size_t n_mac)
{
        struct nlmsghdr *h = begin(RTM_NEWNEIGH, sizeof(struct ndmsg));
        struct ip ip;

        ck_assert_int_eq(ip_parse(&ip, text), 0);
        ((struct ndmsg *)NLMSG_DATA(h))->ndm_state = state;
        attribute(h, NDA_DST, ip.b, ip.family == IP_V4 ? 4 : 16);
        if (n_mac > 0)
                attribute(h, NDA_LLADDR, mac, n_mac);
}

static void clear(void)
{
        memset(&message, 0, sizeof(message));
        memset(&found, 0, sizeof(found));
}

static const struct {
        uint16_t state;
        const char *ip;
        size_t n_mac;
        bool known;
} entries[] = {
        { NUD_REACHABLE, "10.0.0.1", 6, true },
        { NUD_STALE, "fd00::1", 6, true },
        { NUD_PERMANENT, "10.0.0.1", 6, true },
        { NUD_FAILED, "10.0.0.1", 6, false },
        { NUD_INCOMPLETE, "10.0.0.1", 0, false },
        { NUD_REACHABLE, "10.0.0.1", 0, false },
        { NUD_REACHABLE, "10.0.0.1", 5, false },
        { NUD_NOARP, "10.0.0.1", 6, false },
};

TEST(reports_only_resolved_entries, .rows = ARRAY_LEN(entries))
{
        struct ip ip;

        clear();
        add_neighbor(entries[_i].state, entries[_i].ip, entries[_i].n_mac);
        ck_assert_int_eq(neigh_parse(message.bytes, message.n, on_found, &found), 0);
        ck_assert_uint_eq(found.n, entries[_i].known);
        if (!entries[_i].known)
                return;
        ck_assert_int_eq(ip_parse(&ip, entries[_i].ip), 0);
        ck_assert(ip_equal(&found.ip, &ip));
        ck_assert_mem_eq(found.mac, mac, 6);
}

TEST(dump_ends_at_done_or_error)
{
        clear();
        add_neighbor(NUD_REACHABLE, "10.0.0.1", 6);
        add_neighbor(NUD_REACHABLE, "10.0.0.2", 6);
        (void)begin(NLMSG_DONE, 4);
        add_neighbor(NUD_REACHABLE, "10.0.0.3", 6); /* entries after NLMSG_DONE are ignored */
        ck_assert_int_eq(neigh_parse(message.bytes, message.n, on_found, &found), 1);
        ck_assert_uint_eq(found.n, 2);
        clear();
        ((struct nlmsgerr *)NLMSG_DATA(begin(NLMSG_ERROR, sizeof(struct nlmsgerr))))->error = -EPERM;
        ck_assert_int_eq(neigh_parse(message.bytes, message.n, on_found, &found), -EPERM);
        clear();
        (void)begin(NLMSG_ERROR, 0);
        ck_assert_int_eq(neigh_parse(message.bytes, message.n, on_found, &found), -EPROTO);
}

/* Tries every input length with every declared message length, in an allocation of exactly that size. */
TEST(truncated_messages_stay_in_bounds)
{
        clear();
        add_neighbor(NUD_REACHABLE, "fd00::1", 6);
        for (size_t n = 0; n <= message.n; n++)
                for (uint32_t declared_len = 0; declared_len < 100; declared_len++) {
                        uint8_t *copy = malloc(n + 1);

                        ck_assert_ptr_nonnull(copy);
                        memcpy(copy, message.bytes, n);
                        if (n >= sizeof(struct nlmsghdr) && declared_len > 0)
                                memcpy(copy, &declared_len, sizeof(declared_len));
                        copy = realloc(copy, n ? n : 1);
                        ck_assert_int_eq(neigh_parse(copy, n, on_found, &found), 0);
                        free(copy);
                }
}

/* The real neighbor table can be read, whatever it contains. */
TEST(reads_kernel_table)
{
        ck_assert_int_eq(neigh_read(on_found, &found), 0);
}

UNIT_MAIN();
