/* The file of `stele apply`: topics, users and ACLs as JSON (docs/cli-reference.md). It does no I/O. */
#ifndef STELE_CLI_APPLY_FILE_H
#define STELE_CLI_APPLY_FILE_H

#include "cli/admin/acl_line.h"

#include <cjson/cJSON.h>

enum { STELE_APPLY_BYTES_MAX = 4 << 20, STELE_APPLY_ITEMS_MAX = 10000 };

/** All zero at first. */
struct stele_apply_file {
    cJSON *root;
    const cJSON *topics, *users, *acls; /* the first item of each list, followed by `next`; NULL: there is none */
    char error[512];
};

/* These three borrow their texts from the file. */

struct stele_apply_topic {
    const char *name;
    int32_t partitions, replicas;                          /* -1: not given */
    struct stele_setting settings[STELE_CLI_LIST_MAX + 1]; /* a row of NULLs ends them */
};

struct stele_apply_user {
    const char *name, *password_file;
};

/** `text` has `count` bytes and a zero after them. False: see `error`. Call deinit in either case. */
bool stele_apply_file_read(struct stele_apply_file *file, const char *text, size_t count);
void stele_apply_file_deinit(struct stele_apply_file *file);

/** Each takes an item of its list, in a file that was read without an error. */
struct stele_apply_topic stele_apply_file_topic(const cJSON *item);
struct stele_apply_user stele_apply_file_user(const cJSON *item);
struct stele_acl_line stele_apply_file_acl(const cJSON *item);

#endif
