#include "node/mirror/source/source_struct.h"

#include "base/utf8.h"

#include <stdio.h>
#include <string.h>

enum { NAME_BYTES = 120, USER_BYTES = 64 };

const char *stele_source_printable(const char *text, char *out, size_t out_bytes)
{
    size_t count = 0;
    for (const char *at = text; at != NULL && *at != 0;) {
        bool is_valid;
        const size_t bytes = stele_utf8_next((const uint8_t *)at, strnlen(at, 4), &is_valid);
        const bool is_shown = is_valid && stele_utf8_control((const uint8_t *)at, bytes) == 0;
        const size_t shown_bytes = is_shown ? bytes : 1;
        if (count + shown_bytes >= out_bytes)
            break;
        memcpy(out + count, is_shown ? at : "?", shown_bytes);
        count += shown_bytes;
        at += bytes;
    }
    out[count] = 0;
    return out;
}

static const char *operation_of(enum stele_source_api api)
{
    if (api == STELE_SOURCE_FETCH)
        return "Read";
    return api == STELE_SOURCE_DESCRIBE_CONFIGS ? "DescribeConfigs" : "Describe";
}

/* The command is meant to be pasted into a shell, so a name from the source must not end its quotes. */
static const char *quotable(const char *text, char *out, size_t out_bytes)
{
    (void)stele_source_printable(text, out, out_bytes);
    for (char *at = out; *at != 0; at++) {
        if (*at == '\'')
            *at = '?';
    }
    return out;
}

static enum stele_err explain_denial(const struct stele_source *source, enum stele_source_api api, enum stele_err err,
                                     const char *name, struct stele_error *out_error)
{
    char user[USER_BYTES], shown[NAME_BYTES], resource[NAME_BYTES + 16] = "cluster";
    const char *principal = source->has_tls ? "CERTIFICATE_SUBJECT" : "ANONYMOUS";
    if (source->user[0] != 0)
        principal = quotable(source->user, user, sizeof(user));
    if (err != STELE_CLUSTER_AUTHORIZATION_FAILED)
        (void)snprintf(resource, sizeof(resource), "%s '%s'",
                       err == STELE_TOPIC_AUTHORIZATION_FAILED ? "topic" : "group",
                       quotable(name[0] != 0 ? name : "*", shown, sizeof(shown)));
    return stele_error_set(out_error, err,
                           "the source denies %s on the %s; add this ACL there: kafka-acls.sh --add --allow-principal "
                           "'User:%s' --operation %s --%s",
                           operation_of(api), resource, principal, operation_of(api), resource);
}

enum stele_err stele_source_explain(const struct stele_source *source, enum stele_source_api api, int16_t error_code,
                                    const char *name, struct stele_error *out_error)
{
    const enum stele_err known = stele_err_from_wire(error_code);
    const enum stele_err err = known == STELE_OK ? STELE_UNKNOWN_SERVER_ERROR : known;
    char shown[NAME_BYTES];
    if (err == STELE_TOPIC_AUTHORIZATION_FAILED || err == STELE_GROUP_AUTHORIZATION_FAILED ||
        err == STELE_CLUSTER_AUTHORIZATION_FAILED)
        return explain_denial(source, api, err, name, out_error);
    return stele_error_set(out_error, err, "the source responds with error %d (%s)%s%s", error_code,
                           stele_err_name(err), name[0] != 0 ? " for " : "",
                           stele_source_printable(name, shown, sizeof(shown)));
}
