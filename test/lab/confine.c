/* SPDX-License-Identifier: Apache-2.0 */
/* confine - runs a program under a seccomp filter, as a container runtime does with a Pod's seccomp profile.
 * A system call that is not allowed kills the program instead of failing, so that no missing rule goes
 * unnoticed.
 *
 *   confine RULE,RULE,... PROGRAM ARGS...
 *
 * Each RULE applies to system call number N:
 *   N      allowed
 *   N=V    allowed if the first argument is V
 *   N&M    allowed if the first argument has none of the bits in M
 *   N!E    fails with error number E */
#include <errno.h>
#include <linux/audit.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <unistd.h>

constexpr int RULE_LEN = 5; /* Maximum number of BPF instructions per rule. */

#if defined(__x86_64__)
#define ARCH AUDIT_ARCH_X86_64
#elif defined(__aarch64__)
#define ARCH AUDIT_ARCH_AARCH64
#else
#define ARCH AUDIT_ARCH_ARM
#endif

static struct sock_filter code[BPF_MAXINSNS];
static size_t n;

static void emit(uint16_t op, uint32_t k, uint8_t jump_true, uint8_t jump_false)
{
        code[n++] = (struct sock_filter){ op, jump_true, jump_false, k };
}

/* Emits one rule. The accumulator holds the system call number both before and after the rule's
 * instructions. */
static void add_rule(uint32_t syscall_nr, char rule_type, uint32_t value)
{
        bool checks_arg = rule_type == '=' || rule_type == '&';

        emit(BPF_JMP | BPF_JEQ | BPF_K, syscall_nr, 0, checks_arg ? 4 : 1);
        if (checks_arg) {
                /* Load the lower 32 bits of the first argument. */
                emit(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args), 0, 0);
                emit(BPF_JMP | (rule_type == '=' ? BPF_JEQ : BPF_JSET) | BPF_K, value, rule_type == '&',
                        rule_type == '=');
        }
        emit(BPF_RET | BPF_K, rule_type == '!' ? SECCOMP_RET_ERRNO | value : SECCOMP_RET_ALLOW, 0, 0);
        if (checks_arg)
                emit(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr), 0, 0);
}

/* Returns false if @p is not a valid list of rules. */
static bool add_rules(char *p)
{
        do {
                uint32_t syscall_nr = (uint32_t)strtoul(p, &p, 10), value = 0;
                char rule_type = *p;

                if (rule_type == '=' || rule_type == '&' || rule_type == '!')
                        value = (uint32_t)strtoul(p + 1, &p, 10);
                add_rule(syscall_nr, rule_type, value);
        } while (*p++ == ',' && n < BPF_MAXINSNS - RULE_LEN - 1);
        return p[-1] == '\0';
}

int main(int argc, char **argv)
{
        struct sock_fprog prog = { .filter = code };

        emit(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, arch), 0, 0);
        emit(BPF_JMP | BPF_JEQ | BPF_K, ARCH, 1, 0);
        emit(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS, 0, 0);
        emit(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr), 0, 0);
        if (argc < 3 || !add_rules(argv[1])) {
                fprintf(stderr, "usage: confine RULE,... PROGRAM ARGS...\n");
                return 2;
        }
        emit(BPF_RET | BPF_K, SECCOMP_RET_KILL_PROCESS, 0, 0);
        prog.len = (unsigned short)n;
        if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) < 0 ||
                prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &prog) < 0) {
                fprintf(stderr, "confine: %s\n", strerror(errno));
                return 2;
        }
        execv(argv[2], argv + 2);
        fprintf(stderr, "confine: %s: %s\n", argv[2], strerror(errno));
        return 127;
}
