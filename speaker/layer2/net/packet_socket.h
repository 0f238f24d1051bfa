/* SPDX-License-Identifier: Apache-2.0 */
#pragma once
/* packet_socket - receives and sends the ARP or NDP frames of one interface. It uses libpcap in immediate
 * mode, without promiscuous mode.
 *
 * The kernel needs 10-30 ms to set up or tear down a capture ring buffer, because it waits for an RCU grace
 * period. Both operations therefore run in libuv's thread pool while the loop keeps answering. Concurrent
 * operations share one wait, so a batcher groups pending sockets into batches. Hundreds of sockets then take
 * a few tenths of a second and occupy only a few pool threads, which other work also needs.
 *
 * A socket that cannot be opened is retried after 1 to 30 s. A socket that fails later is closed and
 * reopened. An interface that goes down and up again keeps its socket.
 *
 * Every delivered frame has passed a kernel filter (see bpf.h). Frames that arrived before the filter was
 * attached are discarded, because only the kernel can distinguish a frame of another VLAN from an untagged
 * frame. */
#include <uv.h>

#include "common/base/ip.h"
#include "speaker/layer2/net/bpf.h"

struct packet_socket;

/* The end of every message about a missing NET_RAW capability. */
#define PACKET_SOCKET_NET_RAW_FIX \
        "add NET_RAW to the container, and if the image has lost its file capability, set the chart value " \
        "speaker.runAsRoot=true"

/* Concurrent open batches, and likewise close batches. libuv's pool has four threads. */
constexpr int PACKET_SOCKET_BATCHES = 2;

struct packet_socket_batch {
        uv_work_t work;
        struct packet_socket_batcher *batcher;
        struct packet_socket *list; /* the sockets in this batch; nullptr: the batch is idle */
};

/* Shared by all packet sockets of a loop, and must outlive them. Initialise it to zero. */
struct packet_socket_batcher {
        struct packet_socket *opens, *closes; /* FIFO queues of sockets waiting for a batch */
        struct packet_socket_batch opening[PACKET_SOCKET_BATCHES], closing[PACKET_SOCKET_BATCHES];
};

struct packet_socket_conf {
        struct packet_socket_batcher *batcher;
        const char *name; /* interface name; copied */
        unsigned ifindex;
        enum ip_family family;
        uint32_t buffer_bytes; /* size of the capture ring buffer; at least one page is used */
        /* Borrowed until packet_socket_set_filter() replaces it or the socket is closed. */
        const struct bpf_socket_filter *filter;
        /* Called for each frame. @at_ns is the kernel's receive time in nanoseconds since the Unix epoch. */
        void (*on_frame)(void *ctx, const uint8_t *frame, size_t len, uint64_t at_ns);
        /* Called after every state change:
         * - The socket is open: @open is true.
         * - The socket failed and will be reopened: @open is false and @error is nullptr.
         * - The socket could not be opened and will be retried: @open is false and @error is set. This is
         *   reported once per series of failures. The first failure is not reported if the interface was
         *   removed or changed meanwhile. */
        void (*on_state)(void *ctx, bool open, const char *error);
        void *ctx;
};

/* Starts opening the socket. Callbacks never run inside this call. */
struct packet_socket *packet_socket_new(uv_loop_t *loop, const struct packet_socket_conf *conf) MUST_CHECK;
void packet_socket_close(struct packet_socket *ps, void (*closed)(void *ctx), void *ctx);

/* Records the interface's new name. An open socket is not affected. */
void packet_socket_rename(struct packet_socket *ps, const char *name);
bool packet_socket_is_open(const struct packet_socket *ps);
/* Replaces the filter without losing a frame. */
void packet_socket_set_filter(struct packet_socket *ps, const struct bpf_socket_filter *f);
/* Sends a frame without blocking. Returns 0, -ENOTCONN if the socket is not open, or an error of send(2) such
 * as -ENETDOWN, -ENOBUFS or -EAGAIN. */
int packet_socket_send(struct packet_socket *ps, const uint8_t *frame, size_t len);
/* Returns the number of frames that the kernel dropped since the last call because the ring buffer was
 * full. */
unsigned packet_socket_take_drops(struct packet_socket *ps);
/* Returns true if this process lacks permission to open packet sockets. The check takes a few milliseconds,
 * so use it at startup only. */
bool packet_socket_is_forbidden(void);
