/* SPDX-License-Identifier: Apache-2.0 */
/* Implements echo_socket.h. A kernel filter recognizes the returning packets, so none is parsed here. */
#include "speaker/bgp/bfd/echo_socket.h"

#include <errno.h>
#include <linux/filter.h>
#include <linux/ip.h>
#include <net/ethernet.h>
#include <net/if.h>
#include <netinet/udp.h>
#include <netpacket/packet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/base/alloc.h"
#include "common/runtime/read_file.h"
#include "speaker/bgp/net/datagram.h"

constexpr int ECHO_PORT = 3785;
constexpr int DRAIN_MAX = 64;

struct bfd_echo_packet {
        struct iphdr ip;
        struct udphdr udp;
        /* The sender chooses the payload. This one has the discriminator where a Control packet has it. */
        uint32_t reserved, local_discr;
};

struct bfd_echo_socket {
        uv_loop_t *loop;
        uv_work_t closing;
        int send_fd, receive_fd;
        struct ip peer;
        struct bfd_echo_packet packet;
};

/* Filter instructions that drop the packet unless the field has the value. */
#define REQUIRE_FIELD(width, field, value) \
        BPF_STMT(BPF_LD | (width) | BPF_ABS, offsetof(struct bfd_echo_packet, field)), \
                BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, value, 1, 0), BPF_STMT(BPF_RET | BPF_K, 0)

/* The kernel fills in the length and checksum of the IP header. UDP needs no checksum over IPv4. */
static struct bfd_echo_packet build_packet(const struct bfd_echo_path *path)
{
        struct bfd_echo_packet p = {
                .ip = { .version = 4,
                        .ihl = 5,
                        .tos = IPTOS_PREC_INTERNETCONTROL,
                        .ttl = DATAGRAM_TTL,
                        .protocol = IPPROTO_UDP },
                .udp = { .source = htons(ECHO_PORT),
                        .dest = htons(ECHO_PORT),
                        .len = htons(sizeof(p) - sizeof(p.ip)) },
                .local_discr = htonl(path->local_discr),
        };

        memcpy(&p.ip.saddr, path->local.b, sizeof(p.ip.saddr));
        p.ip.daddr = p.ip.saddr;
        return p;
}

static int open_sockets(struct bfd_echo_socket *e, const struct bfd_echo_path *path)
{
        struct sock_filter code[] = {
                REQUIRE_FIELD(BPF_B, ip.protocol, IPPROTO_UDP),
                REQUIRE_FIELD(BPF_H, udp.dest, ECHO_PORT),
                REQUIRE_FIELD(BPF_B, ip.ttl, DATAGRAM_TTL - 1),
                REQUIRE_FIELD(BPF_W, local_discr, path->local_discr),
                BPF_STMT(BPF_RET | BPF_K, sizeof(struct bfd_echo_packet)),
        };
        const struct sock_fprog filter = { ARRAY_LEN(code), code };
        const struct sockaddr_ll link = {
                .sll_family = AF_PACKET, .sll_protocol = htons(ETH_P_IP), .sll_ifindex = (int)path->ifindex
        };
        char interface[IF_NAMESIZE];

        if (!if_indextoname(path->ifindex, interface))
                return -errno;
        e->send_fd = datagram_open(IP_V4, IPPROTO_RAW, interface);
        if (e->send_fd < 0)
                return e->send_fd;
        /* With the protocol 0, nothing arrives before bind(), and so before the filter. */
        e->receive_fd = socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
        if (e->receive_fd < 0)
                return -errno;
        if (setsockopt(e->receive_fd, SOL_SOCKET, SO_ATTACH_FILTER, &filter, sizeof(filter)) < 0)
                return -errno;
        return bind(e->receive_fd, (const struct sockaddr *)&link, sizeof(link)) < 0 ? -errno : 0;
}

int bfd_echo_socket_open(struct bfd_echo_socket **ret, uv_loop_t *loop, const struct bfd_echo_path *path)
{
        struct bfd_echo_socket *e = xmalloc(sizeof(*e));
        int r;

        *e = (struct bfd_echo_socket){ .loop = loop,
                .send_fd = -1,
                .receive_fd = -1,
                .peer = path->peer,
                .packet = build_packet(path) };
        r = open_sockets(e, path);
        *ret = r < 0 ? bfd_echo_socket_free(e) : e;
        return r;
}

static void close_sockets(uv_work_t *work)
{
        struct bfd_echo_socket *e = container_of(work, struct bfd_echo_socket, closing);

        datagram_close(&e->send_fd);
        datagram_close(&e->receive_fd);
}

static void after_close(uv_work_t *work, int)
{
        free(container_of(work, struct bfd_echo_socket, closing));
}

/* Closing a packet socket blocks for up to 30 ms, which could fail another session. The thread pool does it. */
struct bfd_echo_socket *bfd_echo_socket_free(struct bfd_echo_socket *e)
{
        if (e)
                (void)uv_queue_work(e->loop, &e->closing, close_sockets, after_close);
        return nullptr;
}

/* A raw socket takes the address of the call as the next hop, whatever the packet's header says. */
int bfd_echo_socket_send(const struct bfd_echo_socket *e)
{
        return datagram_send(e->send_fd, &e->peer, 0, &e->packet, sizeof(e->packet));
}

unsigned bfd_echo_socket_drain(const struct bfd_echo_socket *e)
{
        struct bfd_echo_packet packet;
        unsigned n = 0;

        while (n < DRAIN_MAX && read(e->receive_fd, &packet, sizeof(packet)) > 0)
                n++;
        return n;
}

bool bfd_echo_is_looped_back(unsigned ifindex)
{
        char interface[IF_NAMESIZE], path[64], value[4];

        if (!if_indextoname(ifindex, interface))
                return false;
        (void)snprintf(path, sizeof(path), "/proc/sys/net/ipv4/conf/%s/forwarding", interface);
        return read_file_head(value, sizeof(value), path) > 0 && value[0] != '0';
}
