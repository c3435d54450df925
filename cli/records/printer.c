#include "cli/records/printer.h"

#include "cli/common/options.h"
#include "schema/record_decoder.h"
#include "json/record.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/time.h>
#include <unistd.h>

enum { WRITE_MS = 100 };

static bool grow(struct stele_printer *printer, size_t count)
{
    size_t capacity = 2 * (printer->bytes + count) + STELE_PRINTER_FULL_BYTES;
    char *larger = printer->error != 0 ? NULL : realloc(printer->text, capacity);
    if (larger == NULL) {
        printer->error = printer->error != 0 ? printer->error : ENOMEM;
        return false;
    }
    printer->text = larger;
    printer->capacity = capacity;
    return true;
}

static void put(struct stele_printer *printer, const void *bytes, size_t count)
{
    if (bytes == NULL || count == 0 || (count > printer->capacity - printer->bytes && !grow(printer, count)))
        return;
    memcpy(printer->text + printer->bytes, bytes, count);
    printer->bytes += count;
}

static void put_number(struct stele_printer *printer, int64_t number)
{
    char text[20];
    put(printer, text, stele_cli_digits(number, text));
}

static void put_headers(struct stele_printer *printer, const struct stele_record_view *record)
{
    const char *key;
    const void *value;
    size_t key_bytes, value_bytes;
    for (size_t i = 0; stele_record_view_header(record, i, &key, &key_bytes, &value, &value_bytes); i++) {
        if (i > 0)
            put(printer, ",", 1);
        put(printer, key, key_bytes);
        put(printer, "=", 1);
        if (value == NULL)
            put(printer, "NULL", 4);
        else
            put(printer, value, value_bytes);
    }
}

static void put_nullable(struct stele_printer *printer, const void *bytes, size_t count)
{
    if (bytes == NULL)
        put(printer, printer->null_text, strlen(printer->null_text));
    else
        put(printer, bytes, count);
}

static void put_directive(struct stele_printer *printer, const char *topic, const struct stele_record_view *record,
                          char directive)
{
    switch (directive) {
    case 'k':
        put_nullable(printer, record->key, record->key_bytes);
        break;
    case 's':
        put_nullable(printer, record->value, record->value_bytes);
        break;
    case 'o':
        put_number(printer, record->offset);
        break;
    case 'p':
        put_number(printer, record->partition);
        break;
    case 't':
        put(printer, topic, strlen(topic));
        break;
    case 'T':
        put_number(printer, record->timestamp);
        break;
    case 'h':
        put_headers(printer, record);
        break;
    case 'K':
        put_number(printer, record->key == NULL ? -1 : (int64_t)record->key_bytes);
        break;
    default: /* 'S': the format was checked */
        put_number(printer, record->value == NULL ? -1 : (int64_t)record->value_bytes);
        break;
    }
}

static void put_json(void *printer, const void *bytes, size_t count)
{
    put(printer, bytes, count);
}

void stele_printer_add(struct stele_printer *printer, const char *topic, const struct stele_record_view *record)
{
    if (stele_cli_is_json(printer->cli)) {
        stele_json_record(&(struct stele_json_writer){.put = put_json, .arg = printer, .decoder = printer->decoder},
                          topic, record);
        put(printer, "\n", 1);
        return;
    }
    const struct stele_record_view shown =
        printer->decoder != NULL ? stele_record_decoded(printer->decoder, record) : *record;
    for (int i = 0; i < printer->piece_count; i++) {
        const struct stele_printer_piece *piece = &printer->pieces[i];
        if (piece->directive == 0)
            put(printer, piece->text, piece->bytes);
        else
            put_directive(printer, topic, &shown, piece->directive);
    }
}

/* Takes the format apart; literal characters are gathered in `literals`. */
static bool parse_format(struct stele_printer *printer, const char *format)
{
    const char *at = format;
    size_t used = 0;
    printer->literals = malloc(strlen(at) + 1);
    while (printer->literals != NULL && *at != 0) {
        struct stele_printer_piece *last = printer->piece_count > 0 ? &printer->pieces[printer->piece_count - 1] : NULL;
        bool is_directive = at[0] == '%' && at[1] != '%';
        if (is_directive && (at[1] == 0 || strchr("ksoptThKS", at[1]) == NULL)) {
            (void)stele_cli_fail(printer->cli, STELE_CLI_USAGE, "-f has no directive %.2s", at);
            return false;
        }
        if (!is_directive)
            at += at[0] == '%';
        if (!is_directive && !stele_cli_character(&at, &printer->literals[used])) {
            (void)stele_cli_fail(printer->cli, STELE_CLI_USAGE, "-f has no escape %.2s", at);
            return false;
        }
        if (!is_directive && last != NULL && last->directive == 0) {
            last->bytes++;
            used++;
            continue;
        }
        if (printer->piece_count == STELE_PRINTER_PIECES_MAX) {
            (void)stele_cli_fail(printer->cli, STELE_CLI_USAGE, "-f has more than %d parts", STELE_PRINTER_PIECES_MAX);
            return false;
        }
        printer->pieces[printer->piece_count++] =
            is_directive ? (struct stele_printer_piece){.directive = at[1]}
                         : (struct stele_printer_piece){.text = printer->literals + used, .bytes = 1};
        used += !is_directive;
        at += is_directive ? 2 : 0;
    }
    return printer->literals != NULL;
}

static void on_alarm(int signal_number)
{
    (void)signal_number;
}

bool stele_printer_init(struct stele_printer *printer, const struct stele_cli *cli, const char *format,
                        const char *null_text)
{
    (void)sigaction(SIGALRM, &(const struct sigaction){.sa_handler = on_alarm}, NULL);
    *printer = (struct stele_printer){.cli = cli, .null_text = null_text};
    return parse_format(printer, format);
}

void stele_printer_deinit(struct stele_printer *printer)
{
    free(printer->literals);
    free(printer->text);
}

/* A timer interrupts a blocked write. O_NONBLOCK would also change the descriptor of every process that shares it. */
void stele_printer_write(struct stele_printer *printer)
{
    static const struct timeval period = {.tv_usec = WRITE_MS * 1000L};
    const struct itimerval armed = {period, period}, disarmed = {{0, 0}, {0, 0}};
    struct pollfd out = {.fd = STDOUT_FILENO, .events = POLLOUT};
    if (printer->error != 0 || printer->written == printer->bytes)
        return;
    (void)setitimer(ITIMER_REAL, &armed, NULL);
    ssize_t done = write(STDOUT_FILENO, printer->text + printer->written, printer->bytes - printer->written);
    const int failure = errno;
    (void)setitimer(ITIMER_REAL, &disarmed, NULL);
    if (done >= 0)
        printer->written += (size_t)done;
    else if (failure == EAGAIN) /* the parent made the descriptor non-blocking */
        (void)poll(&out, 1, WRITE_MS);
    else if (failure != EINTR)
        printer->error = failure;
}
