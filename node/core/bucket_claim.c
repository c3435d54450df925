/* Invariants: bucket_claim.h. */
#include "node/core/bucket_claim.h"

#include "base/check.h"
#include "base/crc32c.h"
#include "base/guard.h"

#include <stdio.h>
#include <string.h>

#define NOTICE "stopped-"

enum { NUMBER_DIGITS = 10, RANDOM_DIGITS = 10, NUMBER_MAX = INT32_MAX - (1 << 24) };

/* Identity. The derivation must never change. */

struct stele_uuid stele_bucket_piece_id(const char *cluster_id, int64_t fork_id)
{
    struct stele_uuid id = {.bytes = {0}};
    if (fork_id == 0)
        return stele_uuid_parse(cluster_id, strlen(cluster_id), &id) == STELE_OK ? id
                                                                                 : (struct stele_uuid){.bytes = {0}};
    bool is_usable = false;
    for (uint32_t salt = 0; !is_usable; salt++) {
        const uint64_t cluster = stele_crc32c(salt, cluster_id, strlen(cluster_id));
        id = stele_uuid_make((uint64_t)fork_id ^ cluster << 32, (uint64_t)fork_id, &is_usable);
    }
    return id;
}

void stele_bucket_home(const char *cluster_id, int64_t fork_id, char out_home[STELE_BUCKET_HOME_BYTES])
{
    const size_t count = strlen(cluster_id);
    const struct stele_uuid id = stele_bucket_piece_id(cluster_id, fork_id);
    if (fork_id == 0 && count < STELE_BUCKET_HOME_BYTES && strchr(cluster_id, '/') == NULL &&
        stele_bucket_key_is_valid(cluster_id))
        memcpy(out_home, cluster_id, count + 1);
    else
        stele_uuid_text(&id, out_home);
}

void stele_bucket_publish(struct stele_node_context *node, const struct stele_backup_record *record, int32_t epoch)
{
    const bool is_unread = node->feature_level >= STELE_FEATURE_BACKUP_HISTORY && record->claim_epoch != epoch &&
                           record->writer_state != STELE_WRITER_STOPPED && STELE_GUARD(1640);
    node->fork_id = record->fork_id;
    node->marker_id = record->marker_id;
    node->claim = record->claim;
    node->generation = record->generation;
    node->history_offset = record->history_offset;
    node->full_offset = record->full_offset;
    node->check_offset = record->check_offset;
    node->backup_offset = record->snapshot_offset;
    node->writer_state = is_unread ? STELE_WRITER_UNCLAIMED : record->writer_state;
}

void stele_bucket_refuse(struct stele_bucket_call *call, enum stele_writer_state state)
{
    STELE_ASSERT(state != STELE_WRITER_SOLE);
    if (state == STELE_WRITER_UNCLAIMED)
        (void)stele_bucket_fail(call, STELE_BUCKET_UNCLAIMED,
                                "the controller has yet to check the bucket for another writer; give it the same "
                                "remote.storage.url and the right s3:ListBucket, and see its log");
    else if (state == STELE_WRITER_CONTESTED)
        (void)stele_bucket_fail(
            call, STELE_BUCKET_OTHER_WRITER,
            "a copy of this cluster's disks was started with the same bucket, so nothing is deleted "
            "there; once that copy is stopped or has a new identity, run stele backup resume "
            "--other-writer-gone");
    else
        (void)stele_bucket_fail(
            call, STELE_BUCKET_OTHER_WRITER,
            "the bucket has writes that this cluster does not know, as after a disk was cloned or "
            "rolled back, so nothing is uploaded or deleted; run stele backup resume with "
            "--new-identity, or with --other-writer-gone if no other copy will use the bucket again");
}

/* Keys. */

void stele_claim_key(const char *home, const struct stele_claim *claim, char out_key[STELE_BUCKET_KEY_BYTES])
{
    (void)snprintf(out_key, STELE_BUCKET_KEY_BYTES, "%.64s/writers/%s%010d-%010u", home, claim->is_notice ? NOTICE : "",
                   (int)stele_claim_number(claim->value), (unsigned)(uint32_t)claim->value);
}

/* -1 unless the text begins with exactly that many digits. */
static int64_t number_at(const char *text, size_t digits)
{
    int64_t number = 0;
    if (strspn(text, "0123456789") != digits)
        return -1;
    for (size_t i = 0; i < digits; i++)
        number = number * 10 + (text[i] - '0');
    return number;
}

bool stele_claim_key_parse(const char *key, struct stele_claim *out_claim)
{
    static const char folder[] = "/writers/";
    const char *name = strchr(key, '/');
    if (name == NULL || strncmp(name, folder, strlen(folder)) != 0)
        return false;
    name += strlen(folder);
    const bool is_notice = strncmp(name, NOTICE, strlen(NOTICE)) == 0;
    name += is_notice ? strlen(NOTICE) : 0;
    const int64_t number = number_at(name, NUMBER_DIGITS);
    if (number < 1 || number > NUMBER_MAX || name[NUMBER_DIGITS] != '-')
        return false;
    const int64_t random = number_at(name + NUMBER_DIGITS + 1, RANDOM_DIGITS);
    if (random < 0 || random > UINT32_MAX || name[NUMBER_DIGITS + 1 + RANDOM_DIGITS] != '\0')
        return false;
    *out_claim = (struct stele_claim){.value = number << 32 | random, .is_notice = is_notice};
    return true;
}

struct stele_bucket_call stele_claim_write(const char *home, const struct stele_claim *claim)
{
    static const char text[] = "By the name of this object, a Stele cluster notices copies of itself.\n";
    static const struct stele_bucket_part part = {.bytes = (const uint8_t *)text, .count = sizeof(text) - 1};
    struct stele_bucket_call call = {.op = STELE_BUCKET_PUT, .put = {.parts = &part, .part_count = 1}};
    stele_claim_key(home, claim, call.key);
    return call;
}

/* Listing. */

struct stele_bucket_call stele_claim_list(const char *home, struct stele_claim_listing *listing)
{
    struct stele_bucket_call call = {.op = STELE_BUCKET_LIST,
                                     .list = {.entries = listing->entries, .capacity = STELE_CLAIM_PAGE_ENTRIES}};
    (void)snprintf(call.key, sizeof(call.key), "%.64s/writers/", home);
    return call;
}

bool stele_claim_take_page(struct stele_claim_listing *listing, int64_t own, struct stele_bucket_call *inout_call)
{
    STELE_ASSERT(inout_call->op == STELE_BUCKET_LIST && inout_call->cause == STELE_BUCKET_OK);
    const bool is_first = listing->first_count == 0;
    for (int i = 0; i < inout_call->list.count; i++) {
        struct stele_claim claim;
        if (!stele_claim_key_parse(listing->entries[i].key, &claim))
            continue;
        claim.modified_ms = listing->entries[i].modified_ms;
        if (is_first)
            listing->first[listing->first_count++] = claim;
        if (claim.is_notice) {
            listing->notice = claim;
        } else {
            listing->highest[1] = listing->highest[0];
            listing->highest[0] = claim;
        }
    }
    if (!inout_call->list.has_more)
        return false;
    const char *last = listing->entries[inout_call->list.count - 1].key;
    char *after = inout_call->list.after;
    (void)snprintf(after, STELE_BUCKET_KEY_BYTES, "%.100s%010d", inout_call->key, (int)stele_claim_number(own));
    if (strcmp(last, after) > 0)
        memcpy(after, last, STELE_BUCKET_KEY_BYTES);
    return true;
}

static bool is_foreign(const struct stele_claim *claim, int64_t own)
{
    return claim->value != 0 && claim->value != own && stele_claim_number(claim->value) >= stele_claim_number(own);
}

enum stele_writer_state stele_claim_judge(const struct stele_claim_listing *listing, int64_t own, int32_t generation)
{
    if ((is_foreign(&listing->highest[0], own) || is_foreign(&listing->highest[1], own)) && STELE_GUARD(1641))
        return STELE_WRITER_STOPPED;
    return listing->notice.value != 0 && stele_claim_number(listing->notice.value) >= generation && STELE_GUARD(1642)
               ? STELE_WRITER_CONTESTED
               : STELE_WRITER_SOLE;
}

/* Deciding. */

struct stele_backup_record stele_claim_decide(const struct stele_backup_record *record,
                                              const struct stele_claim_listing *listing, int32_t epoch, bool is_stored,
                                              uint32_t random)
{
    struct stele_backup_record next = *record;
    int64_t number = stele_claim_number(record->claim);
    next.claim_epoch = epoch;
    if (record->writer_state == STELE_WRITER_UNCLAIMED) { /* the operator says that the other writer is gone */
        number = stele_max_i64(number, stele_claim_number(listing->highest[0].value));
        number = stele_max_i64(number, stele_claim_number(listing->notice.value));
        next.generation = (int32_t)number + 1;
        next.writer_state = STELE_WRITER_SOLE;
        next.other_writer_ms = 0;
    } else {
        const enum stele_writer_state seen = stele_claim_judge(listing, record->claim, record->generation);
        if (seen > record->writer_state) {
            next.writer_state = seen;
            next.other_writer_ms = (seen == STELE_WRITER_STOPPED ? listing->highest[0] : listing->notice).modified_ms;
        }
        if (next.writer_state == STELE_WRITER_STOPPED || (record->claim_epoch == epoch && !is_stored))
            return next;
    }
    next.claim = (number + 1) << 32 | random;
    return next;
}

bool stele_claim_is_obsolete(const struct stele_backup_record *record, const struct stele_claim *claim)
{
    return stele_claim_number(claim->value) <
           (claim->is_notice ? record->generation : stele_claim_number(record->claim));
}
