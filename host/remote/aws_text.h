/* The formats of AWS's credentials, configuration files, times and URLs. Nothing here does I/O. */
#ifndef STELE_HOST_REMOTE_AWS_TEXT_H
#define STELE_HOST_REMOTE_AWS_TEXT_H

#include "host/remote/xml.h"

enum { STELE_AWS_KEY_BYTES = 256, STELE_AWS_WORD_BYTES = 64 };

/** Every text is printable ASCII. Wipe it after use. */
struct stele_aws_keys {
    char id[STELE_AWS_KEY_BYTES], secret[STELE_AWS_KEY_BYTES];
    char token[STELE_XML_TEXT_BYTES]; /* empty: none */
    int64_t expiry_ms;                /* Unix time; 0: they do not expire */
};

/** Sets the three texts. False if the id or the secret is NULL or empty, or if one is too long or not printable. */
STELE_MUST_CHECK bool stele_aws_keys_set(struct stele_aws_keys *keys, const char *id, const char *secret,
                                         const char *token);
/** From the response of a container's or an instance's endpoint. */
STELE_MUST_CHECK bool stele_aws_keys_from_json(const char *text, struct stele_aws_keys *out_keys);
/** From the response to AssumeRoleWithWebIdentity. */
STELE_MUST_CHECK bool stele_aws_keys_from_sts(const char *text, struct stele_aws_keys *out_keys);

/** Finds `name` in `[section]` of a credentials or config file, and drops the quotes around its value and a comment
 * behind it. The heading may quote its last word. A name that is nested below another does not count. A colon may stand
 * for the equals sign, and of several values the first applies. False if it is missing, empty or too long. */
bool stele_aws_profile_value(const char *text, const char *section, const char *name, char *out_value, size_t bytes);
bool stele_aws_profile_has(const char *text, const char *section, const char *name);
/** Only with an equals sign, below a heading that is exactly `section`. */
bool stele_aws_has_plain(const char *text, const char *section, const char *name);
bool stele_aws_has_twice(const char *text, const char *section, const char *name);
bool stele_aws_has_section(const char *text, const char *section);
/** The same for the endpoint of S3 in the section `[services NAME]` of a config file. */
bool stele_aws_s3_endpoint(const char *text, const char *services, char *out_value, size_t bytes);

/** What an error response of S3 or STS says. */
struct stele_aws_error {
    char code[STELE_AWS_WORD_BYTES], region[STELE_AWS_WORD_BYTES]; /* empty unless they are words */
    char message[1024];                                            /* its start, in printable ASCII */
};

struct stele_aws_error stele_aws_error_read(const void *bytes, size_t count);
/** A message may quote the request, so call this for each of its secrets. It overwrites `secret`, and any 8 bytes in a
 * row of it, with asterisks. */
void stele_aws_error_hide(struct stele_aws_error *error, const char *secret);
/** Writes "status 403 CODE: MESSAGE", without the parts that are empty. */
void stele_aws_error_write(const struct stele_aws_error *error, int status, char *out_text, size_t bytes);

/** Whether `text` fits STELE_AWS_WORD_BYTES, is not empty, and has only ASCII letters, digits and `-_.`. */
bool stele_aws_is_word(const char *text);
/** Reads a time such as 2024-05-01T12:00:00.000Z as Unix time, in whole seconds. */
STELE_MUST_CHECK bool stele_aws_time_read(const char *text, int64_t *out_ms);
/** Percent-encodes all but the unreserved characters. `out_text` needs 3 * strlen(text) + 1 bytes. Returns its end. */
char *stele_aws_encode(const char *text, char *out_text);

#endif
