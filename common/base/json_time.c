/* SPDX-License-Identifier: Apache-2.0 */
/* Converts between RFC 3339 timestamps and Unix time; json.h declares the functions. Pure: no I/O, clock or
 * logging. */
#include "common/base/json.h"

#include <stdio.h>
#include <string.h>

/* Reads exactly @n decimal digits and advances *@p past them. Returns the value, or -1 on a non-digit. */
static int read_digits(const char **p, unsigned n)
{
        int value = 0;

        for (; n > 0; n--, (*p)++) {
                if (**p < '0' || **p > '9')
                        return -1;
                value = value * 10 + (**p - '0');
        }
        return value;
}

static bool skip_char(const char **p, char c)
{
        if (**p != c)
                return false;
        (*p)++;
        return true;
}

static bool is_leap(int year)
{
        return (year % 4 == 0 && year % 100 != 0) || year % 400 == 0;
}

static int month_days(int year, int month)
{
        static const int days[] = { 31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31 };

        return days[month - 1] + (month == 2 && is_leap(year));
}

/* Returns the number of days from 1970-01-01 to January 1 of @year (0 .. 10000). */
static int64_t year_start(int year)
{
        /* Add one 400-year leap cycle to keep y positive, so that the divisions round down. */
        int y = year - 1 + 400;

        return (int64_t)365 * year + y / 4 - y / 100 + y / 400 - 97 - 719527;
}

/* Parses a time zone ("Z", "+hh:mm" or "-hh:mm") into an offset in seconds. Returns false for any other form
 * or for trailing text. */
static bool parse_zone(const char *p, int64_t *ret)
{
        int sign = *p == '-' ? -1 : 1, h, m;

        *ret = 0;
        if (skip_char(&p, 'Z') || skip_char(&p, 'z'))
                return *p == '\0';
        if (!skip_char(&p, '+') && !skip_char(&p, '-'))
                return false;
        h = read_digits(&p, 2);
        if (h < 0 || h > 23 || !skip_char(&p, ':'))
                return false;
        m = read_digits(&p, 2);
        if (m < 0 || m > 59 || *p != '\0')
                return false;
        *ret = sign * (h * 3600 + m * 60);
        return true;
}

/* Parses "yyyy-mm-dd" into days since 1970-01-01, and advances *@p. */
static bool parse_date(const char **p, int64_t *ret)
{
        int year = read_digits(p, 4), month, day;

        if (year < 0 || !skip_char(p, '-'))
                return false;
        month = read_digits(p, 2);
        if (month < 1 || month > 12 || !skip_char(p, '-'))
                return false;
        day = read_digits(p, 2);
        if (day < 1 || day > month_days(year, month))
                return false;
        *ret = year_start(year) + day - 1;
        for (int i = 1; i < month; i++)
                *ret += month_days(year, i);
        return true;
}

/* Parses "hh:mm:ss" into seconds since midnight, and advances *@p. A fraction of a second is skipped. */
static bool parse_time_of_day(const char **p, int64_t *ret)
{
        int h = read_digits(p, 2), m, s;

        if (h < 0 || h > 23 || !skip_char(p, ':'))
                return false;
        m = read_digits(p, 2);
        if (m < 0 || m > 59 || !skip_char(p, ':'))
                return false;
        s = read_digits(p, 2);
        if (s < 0 || s > 60) /* 60 is a leap second (RFC 3339 section 5.7). */
                return false;
        if (skip_char(p, '.')) {
                if (read_digits(p, 1) < 0)
                        return false;
                *p += strspn(*p, "0123456789");
        }
        *ret = h * 3600 + m * 60 + s;
        return true;
}

int json_time(const char *text, int64_t *ret)
{
        int64_t days, seconds, zone;
        const char *p = text;

        if (!parse_date(&p, &days))
                return ERR_MALFORMED;
        if (!skip_char(&p, 'T') && !skip_char(&p, 't'))
                return ERR_MALFORMED;
        if (!parse_time_of_day(&p, &seconds))
                return ERR_MALFORMED;
        if (!parse_zone(p, &zone))
                return ERR_MALFORMED;
        *ret = days * 86400 + seconds - zone;
        return 0;
}

const char *json_time_format(int64_t seconds, char out[static 32])
{
        unsigned day_seconds;
        int64_t days;
        int year, month = 1;

        seconds = MAX(seconds, year_start(0) * 86400);
        seconds = MIN(seconds, year_start(10000) * 86400 - 1);
        days = seconds / 86400 - (seconds % 86400 < 0);
        day_seconds = (unsigned)(seconds - days * 86400) % 86400;
        /* This estimate of the year is never too high and at most a few years too low. */
        year = (int)(1970 + (days < 0 ? days / 365 - 1 : days / 366));
        while (days >= year_start(year + 1))
                year++;
        days -= year_start(year);
        for (; days >= month_days(year, month); month++)
                days -= month_days(year, month);
        /* The modulo operations do not change any value. They prove to the compiler that the output fits in
         * 20 characters. */
        (void)snprintf(out, 32, "%04u-%02u-%02uT%02u:%02u:%02uZ", (unsigned)year % 10000,
                (unsigned)month % 100, ((unsigned)days + 1) % 100, day_seconds / 3600, day_seconds / 60 % 60,
                day_seconds % 60);
        return out;
}
