#include "base/bucket.h"

#include <stdarg.h>
#include <stdio.h>

static bool is_name_char(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '-' || c == '_';
}

bool stele_bucket_key_is_valid(const char *key)
{
    bool is_in_name = false;
    size_t at = 0;
    for (; key[at] != '\0'; at++) {
        if (!is_name_char(key[at]) && !(is_in_name && (key[at] == '.' || key[at] == '/')))
            return false;
        is_in_name = key[at] != '/';
    }
    return is_in_name && at < STELE_BUCKET_KEY_BYTES;
}

const char *stele_bucket_cause_name(enum stele_bucket_cause cause)
{
    static const char *const names[] = {
        [STELE_BUCKET_OK] = "ok",
        [STELE_BUCKET_CANCELLED] = "cancelled",
        [STELE_BUCKET_UNREACHABLE] = "unreachable",
        [STELE_BUCKET_BUSY] = "busy",
        [STELE_BUCKET_FULL] = "full",
        [STELE_BUCKET_CREDENTIALS] = "credentials",
        [STELE_BUCKET_CLOCK] = "clock",
        [STELE_BUCKET_REGION] = "region",
        [STELE_BUCKET_DENIED] = "denied",
        [STELE_BUCKET_NO_BUCKET] = "no_bucket",
        [STELE_BUCKET_NO_OBJECT] = "no_object",
        [STELE_BUCKET_EXISTS] = "exists",
        [STELE_BUCKET_SETUP] = "setup",
        [STELE_BUCKET_LOCAL] = "local",
        [STELE_BUCKET_CORRUPT] = "corrupt",
        [STELE_BUCKET_OTHER] = "other",
        [STELE_BUCKET_OTHER_WRITER] = "other_writer",
        [STELE_BUCKET_UNCLAIMED] = "unclaimed",
    };
    return names[(size_t)cause < STELE_ARRAY_LEN(names) ? cause : STELE_BUCKET_OTHER];
}

enum stele_bucket_cause stele_bucket_fail(struct stele_bucket_call *call, enum stele_bucket_cause cause,
                                          const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(call->text, sizeof(call->text), format, args);
    va_end(args);
    call->cause = cause;
    return cause;
}
