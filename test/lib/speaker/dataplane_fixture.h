/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* dataplane_fixture - runs the dataplane on a test LAN (lan.h), with a simulated client on the other side.
 * Tests use the fixture to start the dataplane, publish VIPs, send requests and wait for replies. */
#include "speaker/layer2/dataplane/loop.h"
#include "speaker/layer2/dataplane/thread.h"
#include "test/lib/speaker/lan.h"

/* A safety limit. The awaited conditions normally hold within milliseconds. */
constexpr int DATAPLANE_FIXTURE_TIMEOUT_MS = 20000;

struct dataplane_fixture {
        uv_loop_t loop;
        struct dataplane *dataplane;
        struct dataplane_loop *inline_loop; /* Set by dataplane_fixture_start_inline(). */
        struct metrics *reg;
        unsigned n_closed, n_conflicts, n_warnings, n_link_events;
        struct link_state_iface links[128];
        size_t n_links, n_members;
        struct failover_event conflict; /* The last conflict event. */
        /* Number of probe results in which another host answered, and in which no host answered. */
        unsigned n_answered, n_unanswered;
        unsigned n_taken; /* Number of VIPs acquired. */
        unsigned n_resumed; /* Number of VIPs resumed after a stall. */
        uint8_t probe_mac[6]; /* The MAC address in the last probe result. */
        char read_pod[64]; /* The node of the last DATAPLANE_READ_POD. */
        char last_warning[256];
};

extern const uint8_t dataplane_fixture_client_mac[6]; /* The source MAC address of the simulated client. */

/* Starts the dataplane thread. @conf may be nullptr. The fixture fills in the callback and the metrics
 * registry. */
void dataplane_fixture_start(struct dataplane_fixture *b, const struct dataplane_conf *conf);
/* Starts the dataplane as the only member of a memberlist cluster, so that any host that claims a VIP is
 * immediately classified as foreign. */
void dataplane_fixture_start_with_memberlist(struct dataplane_fixture *b);
/* Runs the dataplane on the test's own loop, without a thread. The dataplane then runs only when the test steps the
 * loop. Returns once the links are known. Periodic announcements are disabled. */
void dataplane_fixture_start_inline(struct dataplane_fixture *b);
/* Starts the dataplane thread on lan_new_with_link(), publishes @vip and waits until it is answered. Returns
 * the socket on b0. */
int dataplane_fixture_start_answering(struct dataplane_fixture *b, const char *vip);
/* Closes the dataplane, runs the loop to completion, and checks that no handle is left. */
void dataplane_fixture_stop(struct dataplane_fixture *b);

/* Publishes a full desired set. @texts is a null-terminated list of addresses. @interface restricts all of
 * them to one interface; nullptr allows all interfaces. An entry "ADDRESS@NAME" restricts that address to
 * interface NAME. */
void dataplane_fixture_publish(struct dataplane_fixture *b, const char *interface, const char *const *texts);
/* Builds such a set without publishing it, for use with dataplane_loop_set_desired(). */
struct desired *dataplane_fixture_desired(const char *interface, const char *const *texts);
/* Like dataplane_fixture_publish(), but each VIP is announced only if no other host answers a probe. */
void dataplane_fixture_publish_probe_first(
        struct dataplane_fixture *b, const char *interface, const char *const *texts);
#define DATAPLANE_FIXTURE_PUBLISH(b, interface, ...) \
        dataplane_fixture_publish((b), (interface), (const char *const[]){ __VA_ARGS__, nullptr })

/* Runs one iteration of the control loop, then sleeps briefly. */
void dataplane_fixture_step(struct dataplane_fixture *b);
/* Steps the loop until @done returns true. On timeout, fails the test with a message that includes @what. */
void dataplane_fixture_until(struct dataplane_fixture *b,
        bool (*done)(struct dataplane_fixture *b, const void *arg), const void *arg, const char *what);
/* A condition for dataplane_fixture_until(): the dataplane has reported a conflict. */
bool dataplane_fixture_has_conflict(struct dataplane_fixture *b, const void *arg);

/* Sends a broadcast ARP request or a multicast neighbor solicitation for @vip from IP address @sender. If
 * @sender is nullptr, sends a probe with source 0.0.0.0 or ::. */
void dataplane_fixture_request(int fd, const char *vip, const char *sender);
/* Like dataplane_fixture_request(), but unicast to @mac. */
void dataplane_fixture_request_unicast(
        int fd, const char *vip, const char *sender, const uint8_t mac[static 6]);
/* Builds a request frame without sending it, so that a test can modify the frame. Returns the length. */
size_t dataplane_fixture_build_request(uint8_t out[static 128], const char *vip, const char *sender);

/* Reads the pending frames until one is a reply to the client for @vip. If so, returns true and stores the
 * replying MAC address in @mac. Other frames are discarded. */
bool dataplane_fixture_answered(int fd, const char *vip, uint8_t mac[static 6]);
/* Repeats a request until a reply arrives. Returns the last two bytes of the replying MAC address as a
 * number. */
unsigned dataplane_fixture_until_answered(struct dataplane_fixture *b, int fd, const char *vip);
/* Returns the number of replies to one request for @vip. The request is followed by a request for @sentinel,
 * a VIP that is known to be answered. Both requests pass through the same socket, so any reply for @vip
 * arrives before the reply for @sentinel. */
unsigned dataplane_fixture_answers_before(
        struct dataplane_fixture *b, int fd, const char *vip, const char *sentinel);
/* Reads frames until an unsolicited announcement of @vip arrives from a MAC address that ends in
 * @mac_suffix. */
void dataplane_fixture_until_announced(
        struct dataplane_fixture *b, int fd, const char *vip, unsigned mac_suffix);

/* Returns the value of a series, or -1 if the series does not exist. @series is in Prometheus text form, such
 * as "metallb_layer2_conflicts_total{ip=\"192.0.2.1\"}". */
double dataplane_fixture_metric(struct dataplane_fixture *b, const char *series);
/* Waits until a counter has reached @at_least. The dataplane thread counts a frame only after it has sent it. */
void dataplane_fixture_until_counted(struct dataplane_fixture *b, const char *series, double at_least);
