/* SPDX-License-Identifier: Apache-2.0 */
/* record - writes each frame that matches a filter to a pcap file at once, until it is terminated. tcpdump
 * cannot do that in a user namespace, because it insists on setting its groups.
 *
 *   record INTERFACE FILTER FILE */
#include <err.h>
#include <pcap/pcap.h>
#include <stdio.h>

constexpr int BUFFER_BYTES = 8 << 20;
/* Longer frames are cut. Each frame takes this much of the buffer. With libpcap's default, only 128 frames would fit. */
constexpr int SNAPSHOT_BYTES = 2048;

static pcap_t *open_interface(const char *name, const char *filter)
{
        char error[PCAP_ERRBUF_SIZE];
        pcap_t *capture = pcap_create(name, error);
        struct bpf_program program;
        int status;

        if (!capture)
                errx(1, "%s", error);
        status = pcap_set_promisc(capture, 1);
        status |= pcap_set_immediate_mode(capture, 1);
        status |= pcap_set_buffer_size(capture, BUFFER_BYTES);
        status |= pcap_set_snaplen(capture, SNAPSHOT_BYTES);
        if (status != 0)
                errx(1, "%s: cannot set the capture options", name);
        if (pcap_activate(capture) < 0)
                errx(1, "%s: %s", name, pcap_geterr(capture));
        if (pcap_compile(capture, &program, filter, 1, PCAP_NETMASK_UNKNOWN) < 0)
                errx(1, "%s: %s", filter, pcap_geterr(capture));
        if (pcap_setfilter(capture, &program) < 0)
                errx(1, "%s: %s", filter, pcap_geterr(capture));
        pcap_freecode(&program);
        return capture;
}

static void write_frame(u_char *file, const struct pcap_pkthdr *header, const u_char *frame)
{
        pcap_dump(file, header, frame);
        if (pcap_dump_flush((pcap_dumper_t *)file) < 0)
                err(1, "cannot write a frame");
}

int main(int argc, char **argv)
{
        pcap_t *capture;
        pcap_dumper_t *file;

        if (argc != 4)
                errx(2, "usage: record INTERFACE FILTER FILE");
        capture = open_interface(argv[1], argv[2]);
        file = pcap_dump_open(capture, argv[3]);
        if (!file)
                errx(1, "%s", pcap_geterr(capture));
        warnx("listening on %s", argv[1]);
        if (pcap_loop(capture, -1, write_frame, (u_char *)file) < 0)
                errx(1, "%s", pcap_geterr(capture));
        errx(1, "the capture has ended");
}
