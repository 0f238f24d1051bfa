/* SPDX-License-Identifier: Apache-2.0 */
/* pcaploop - a minimal libpcap program that replies to ARP or NDP for one address on one interface. The
 * benchmark uses it as the baseline for the speaker.
 *
 * Both run on the same interface, so the capture filter passes only requests for this program's address;
 * waking up for every frame would slow the speaker down. Shares no code with the product.
 *
 *   pcaploop IF ADDRESS */
#include <arpa/inet.h>
#include <net/if.h>
#include <pcap/pcap.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

static pcap_t *handle;
static unsigned char mac[6], own_ip[16];

static void send_reply(const unsigned char *frame, size_t len)
{
        if (pcap_inject(handle, frame, len) < 0)
                pcap_perror(handle, "cannot send a reply");
}

static void on_arp(u_char *, const struct pcap_pkthdr *h, const u_char *f)
{
        unsigned char r[60] = {};

        if (h->caplen < 42 || f[20] != 0 || f[21] != 1 || memcmp(f + 38, own_ip, 4) != 0)
                return;
        memcpy(r, f + 22, 6);
        memcpy(r + 6, mac, 6);
        memcpy(r + 12, f + 12, 8);
        r[21] = 2;
        memcpy(r + 22, mac, 6);
        memcpy(r + 28, own_ip, 4);
        memcpy(r + 32, f + 22, 10);
        send_reply(r, sizeof(r));
}

static void on_ndp(u_char *, const struct pcap_pkthdr *h, const u_char *f)
{
        unsigned char r[86] = { [54] = 136, [58] = 0x60, [78] = 2, [79] = 1 };
        unsigned sum = 32 + 58;

        if (h->caplen < 86 || memcmp(f + 62, own_ip, 16) != 0)
                return;
        memcpy(r, f + 6, 6);
        memcpy(r + 6, mac, 6);
        memcpy(r + 12, f + 12, 10);
        memcpy(r + 22, own_ip, 16);
        memcpy(r + 38, f + 22, 16);
        memcpy(r + 62, own_ip, 16);
        memcpy(r + 80, mac, 6);
        for (size_t i = 22; i < sizeof(r); i += 2)
                sum += (unsigned)(r[i] << 8 | r[i + 1]);
        while (sum >> 16)
                sum = (sum & 0xffff) + (sum >> 16);
        r[56] = (unsigned char)(~sum >> 8);
        r[57] = (unsigned char)~sum;
        send_reply(r, sizeof(r));
}

int main(int argc, char **argv)
{
        char text[PCAP_ERRBUF_SIZE], filter_text[128];
        struct bpf_program filter;
        struct ifreq ifr = {};
        int s = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
        int is_v6 = argc == 3 && strchr(argv[2], ':');

        if (argc != 3 || s < 0 || inet_pton(is_v6 ? AF_INET6 : AF_INET, argv[2], own_ip) != 1)
                return 2;
        (void)snprintf(ifr.ifr_name, sizeof(ifr.ifr_name), "%s", argv[1]);
        if (ioctl(s, SIOCGIFHWADDR, &ifr) < 0)
                return 1;
        (void)close(s);
        memcpy(mac, ifr.ifr_hwaddr.sa_data, 6);
        if (is_v6)
                (void)snprintf(filter_text, sizeof(filter_text),
                        "icmp6 and ip6[40] = 135 and ip6[60:4] = 0x%02x%02x%02x%02x", own_ip[12], own_ip[13],
                        own_ip[14], own_ip[15]);
        else
                (void)snprintf(filter_text, sizeof(filter_text), "arp and dst host %s", argv[2]);
        handle = pcap_create(argv[1], text);
        if (!handle || pcap_set_immediate_mode(handle, 1) != 0 || pcap_set_snaplen(handle, 128) != 0 ||
                pcap_activate(handle) < 0 || pcap_compile(handle, &filter, filter_text, 1, 0) < 0 ||
                pcap_setfilter(handle, &filter) < 0)
                return 1;
        puts("ready");
        (void)fflush(stdout);
        return pcap_loop(handle, -1, is_v6 ? on_ndp : on_arp, nullptr) < 0;
}
