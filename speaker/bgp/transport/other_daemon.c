/* SPDX-License-Identifier: Apache-2.0 */
/* Searches /proc/net/tcp and tcp6, whose lines begin: "NUMBER: LOCAL:PORT REMOTE:PORT STATE". */
#include "speaker/bgp/transport/other_daemon.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

constexpr int BGP_PORT = 179;
#define ESTABLISHED "01"
constexpr int WORD_DIGITS = 8;
constexpr int PAUSE_IF_FOUND_MS = 1000;
constexpr int PAUSE_MS = 10000;

/* The kernel prints each 32 bits of an address as a hexadecimal number in host byte order. */
static bool is_address(const char *text, const struct ip *ip)
{
        char expected[4 * WORD_DIGITS + 1] = "";
        uint32_t words[4];

        memcpy(words, ip->b, sizeof(words));
        (void)snprintf(
                expected, sizeof(expected), "%08X%08X%08X%08X", words[0], words[1], words[2], words[3]);
        if (ip->family == IP_V4)
                expected[WORD_DIGITS] = '\0';
        return strcmp(text, expected) == 0;
}

bool bgp_other_daemon_matches(const struct bgp_endpoints *e, const char *line)
{
        char local[33], local_port[5], remote[33], remote_port[5], state[3];
        bool is_bgp;

        if (sscanf(line, "%*s %32[^:]:%4s %32[^:]:%4s %2s", local, local_port, remote, remote_port, state) !=
                5)
                return false;
        if (strcmp(state, ESTABLISHED) != 0)
                return false;
        is_bgp = strtoul(remote_port, nullptr, 16) == e->port || strtoul(local_port, nullptr, 16) == BGP_PORT;
        return is_bgp && is_address(local, &e->local) && is_address(remote, &e->remote);
}

static bool has_session(const struct bgp_endpoints *e)
{
        FILE *table = fopen(e->remote.family == IP_V4 ? "/proc/net/tcp" : "/proc/net/tcp6", "re");
        bool found = false;
        char line[256];

        if (!table)
                return false;
        while (!found && fgets(line, sizeof(line), table))
                found = bgp_other_daemon_matches(e, line);
        (void)fclose(table);
        return found;
}

static void run(uv_work_t *work)
{
        struct bgp_daemon_search *s = container_of(work, struct bgp_daemon_search, work);

        s->found = has_session(&s->endpoints);
}

static void on_done(uv_work_t *work, int)
{
        struct bgp_daemon_search *s = container_of(work, struct bgp_daemon_search, work);
        bool is_ambiguous = s->found && s->owner_has_connected;

        if (!closer_finish_job(s->owner))
                return;
        s->is_running = false;
        if (is_ambiguous)
                return;
        s->not_before = uv_now(s->loop) + (s->found ? PAUSE_IF_FOUND_MS : PAUSE_MS);
        s->on_result(s, s->found);
}

void bgp_daemon_search_start(struct bgp_daemon_search *s, const struct bgp_endpoints *e)
{
        if (s->is_running)
                return;
        if (uv_now(s->loop) < s->not_before)
                return;
        s->endpoints = *e;
        s->is_running = true;
        s->owner_has_connected = false;
        (void)closer_ref(s->owner);
        (void)uv_queue_work(s->loop, &s->work, run, on_done);
}

void bgp_daemon_search_on_connect(struct bgp_daemon_search *s)
{
        s->owner_has_connected = true;
}

void bgp_daemon_search_cancel(struct bgp_daemon_search *s)
{
        if (s->is_running)
                (void)uv_cancel((uv_req_t *)&s->work);
}
