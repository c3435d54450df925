#include "host/io_errors.h"

#include <stdio.h>
#include <string.h>

enum { WINDOW_MS = 10000 };

/* The errors that were skipped since the last line; -1: this one is skipped too. Each errno has its own allowance, so a
 * full disk does not hide a failing one. */
static int64_t admit(struct stele_io_errors *errors, int64_t now_ms, int number)
{
    struct stele_io_error_count *count = &errors->counts[(unsigned)number % STELE_IO_ERRORS_NUMBERS];
    int64_t skipped = -1;
    pthread_mutex_lock(&errors->lock);
    if (now_ms >= count->until_ms) {
        count->until_ms = now_ms + WINDOW_MS;
        count->logged = 0;
    }
    if (count->logged < STELE_IO_ERRORS_BURST) {
        count->logged++;
        skipped = count->skipped;
        count->skipped = 0;
    } else {
        count->skipped++;
    }
    pthread_mutex_unlock(&errors->lock);
    return skipped;
}

void stele_io_errors_log(struct stele_io_errors *errors, int64_t now_ms, const char *verb, const char *path, int number)
{
    enum { PATH_SHOWN = 700 };
    char text[STELE_LOG_LINE_BYTES], reason[100], more[64] = "";
    const char *name = strerrorname_np(number);
    size_t cut = strlen(path) > PATH_SHOWN ? strlen(path) - PATH_SHOWN : 0;
    int64_t skipped = admit(errors, now_ms, number);
    if (skipped < 0)
        return;
    if (skipped > 0)
        (void)snprintf(more, sizeof(more), "; %lld more of these were not logged", (long long)skipped);
    (void)snprintf(text, sizeof(text), "cannot %s %s%s: %s (%s)%s", verb, cut > 0 ? "..." : "", path + cut,
                   strerror_r(number, reason, sizeof(reason)), name != NULL ? name : "unknown errno", more);
    stele_log_sink_line(errors->sink, STELE_LEVEL_WARN, text);
}
