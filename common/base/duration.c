/* SPDX-License-Identifier: Apache-2.0 */
/* Implements duration.h. */
#include "common/base/duration.h"

#include <string.h>

bool duration_parse(double *ret_s, const char *p)
{
        static const struct {
                const char *name;
                double s;
        } units[] = { { "ns", 1e-9 }, { "us", 1e-6 }, { "\xc2\xb5s", 1e-6 }, { "\xce\xbcs", 1e-6 },
                { "ms", 1e-3 }, { "s", 1 }, { "m", 60 }, { "h", 3600 } };
        double sign = *p == '-' ? -1 : 1, sum = 0;

        p += *p == '-' || *p == '+';
        *ret_s = 0;
        if (strcmp(p, "0") == 0)
                return true;
        do {
                size_t int_digits = strspn(p, "0123456789"), frac_digits = 0, unit_len = 0;
                double n = 0, unit_s = 0, scale = 1;

                for (size_t i = 0; i < int_digits; i++)
                        n = n * 10 + (*p++ - '0');
                if (*p == '.') {
                        frac_digits = strspn(++p, "0123456789");
                        for (size_t i = 0; i < frac_digits; i++)
                                n += (*p++ - '0') * (scale /= 10);
                }
                for (size_t i = 0; i < ARRAY_LEN(units); i++)
                        if (strncmp(p, units[i].name, strlen(units[i].name)) == 0 &&
                                strlen(units[i].name) > unit_len) {
                                unit_len = strlen(units[i].name);
                                unit_s = units[i].s;
                        }
                if (int_digits + frac_digits == 0 || unit_len == 0)
                        return false;
                p += unit_len;
                sum += n * unit_s;
        } while (*p != '\0');
        *ret_s = sign * sum;
        return true;
}
