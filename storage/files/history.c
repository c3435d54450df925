#include "storage/files/history.h"

#include "storage/files/resync.h"
#include "storage/files/text_scan.h"

#include <stdio.h>
#include <string.h>

#define CASE_PREFIX "case="

enum { FILE_BYTES_MAX = 1 << 20, LINE_BYTES_MAX = 192 };

static const char *const kinds[] = {"roll", "delete", "cut", "damage", "rebuild", "repair", "clean"};
static const char *const reason_names[STELE_REASON_COUNT] = {
#define R(name, text) #name,
    STELE_REASONS(R)
#undef R
};
static const char *const reason_texts[STELE_REASON_COUNT] = {
#define R(name, text) text,
    STELE_REASONS(R)
#undef R
};

const char *stele_reason_text(enum stele_reason reason)
{
    return reason_texts[reason];
}

const char *stele_history_kind_name(enum stele_history_kind kind)
{
    return kinds[kind];
}

/* Above the limit the older half is dropped; a crash in between leaves the old file whole. */
static enum stele_err shorten(struct stele_env *env, const char *dir, const char *path)
{
    uint8_t *text = NULL;
    size_t count = 0;
    enum stele_err err =
        stele_vfs_read_whole(env->vfs, env->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX * 2, &text, &count);
    if (err != STELE_OK)
        return err;
    const uint8_t *half = memchr(text + count / 2, '\n', count - count / 2);
    size_t kept = half == NULL ? 0 : (size_t)(text + count - half) - 1;
    err = stele_vfs_replace(env->vfs, dir, STELE_HISTORY_FILE, text + count - kept, kept);
    stele_mem_free(env->mem, text);
    return err;
}

/* A line that a crash tore must not swallow the next one. */
static enum stele_err end_torn_line(struct stele_file *file, int64_t *inout_end)
{
    char last = '\n';
    enum stele_err err = *inout_end == 0 ? STELE_OK : stele_file_read(file, &last, 1, *inout_end - 1);
    if (err != STELE_OK || last == '\n')
        return err;
    err = stele_file_write(file, "\n", 1, *inout_end);
    *inout_end += err == STELE_OK;
    return err;
}

static enum stele_err append_line(struct stele_env *env, const char *dir, const char *line, size_t bytes)
{
    char path[STELE_PATH_BYTES];
    struct stele_file *file = NULL;
    int64_t end = 0;
    enum stele_err err = stele_path_join(path, dir, STELE_HISTORY_FILE);
    if (err == STELE_OK)
        err = env->vfs->ops->open(env->vfs, path, STELE_OPEN_WRITE | STELE_OPEN_CREATE, &file);
    if (err != STELE_OK)
        return err;
    err = env->vfs->ops->size(file, &end);
    if (err == STELE_OK)
        err = end_torn_line(file, &end);
    if (err == STELE_OK)
        err = stele_file_write(file, line, bytes, end);
    env->vfs->ops->close(file);
    return err == STELE_OK && end > FILE_BYTES_MAX ? shorten(env, dir, path) : err;
}

enum stele_err stele_history_append(struct stele_env *env, const char *dir, const struct stele_history_event *event)
{
    char line[LINE_BYTES_MAX];
    int bytes =
        snprintf(line, sizeof(line), "%s%lld %s %lld %lld %s", event->wall_ms > 0 ? "0" : "", (long long)event->wall_ms,
                 kinds[event->kind], (long long)event->offset, (long long)event->bytes, reason_names[event->reason]);
    if (event->kind == STELE_HISTORY_CLEAN)
        bytes += snprintf(line + bytes, sizeof(line) - (size_t)bytes, " %lld %lld", (long long)event->end_offset,
                          (long long)event->bytes_before);
    else if (event->kind == STELE_HISTORY_DELETE && event->end_offset > 0)
        bytes += snprintf(line + bytes, sizeof(line) - (size_t)bytes, " %lld", (long long)event->end_offset);
    if (event->recovery_case[0] != 0)
        bytes += snprintf(line + bytes, sizeof(line) - (size_t)bytes, " " CASE_PREFIX "%s", event->recovery_case);
    bytes += snprintf(line + bytes, sizeof(line) - (size_t)bytes, " +\n");
    return append_line(env, dir, line, (size_t)bytes);
}

enum stele_err stele_history_create(struct stele_env *env, const char *dir)
{
    return append_line(env, dir, "", 0);
}

static int index_of(const char *const *words, int count, const char *word, size_t bytes)
{
    for (int i = 0; i < count; i++) {
        if (strlen(words[i]) == bytes && memcmp(words[i], word, bytes) == 0)
            return i;
    }
    return -1;
}

static bool parse_number(struct stele_text_scan *words, int64_t *out_number)
{
    const char *word;
    size_t count;
    return stele_text_word(words, &word, &count) && stele_text_number(word, count, out_number);
}

/* A name has only lower-case letters and dashes, so a corrupt line puts nothing else into a terminal. */
static void parse_case(struct stele_text_scan words, char out_name[STELE_RECOVERY_CASE_BYTES])
{
    const size_t skipped = strlen(CASE_PREFIX);
    const char *word;
    size_t count;
    memset(out_name, 0, STELE_RECOVERY_CASE_BYTES);
    if (!stele_text_word(&words, &word, &count) || count <= skipped || count - skipped >= STELE_RECOVERY_CASE_BYTES ||
        memcmp(word, CASE_PREFIX, skipped) != 0)
        return;
    memcpy(out_name, word + skipped, count - skipped);
    if (strspn(out_name, "abcdefghijklmnopqrstuvwxyz-") != count - skipped)
        memset(out_name, 0, STELE_RECOVERY_CASE_BYTES);
}

static bool parse_line(const char *line, size_t bytes, struct stele_history_event *out_event)
{
    struct stele_text_scan words = {.at = line, .end = line + bytes};
    const char *word[5];
    size_t count[5];
    for (int i = 0; i < 5; i++) {
        if (!stele_text_word(&words, &word[i], &count[i]))
            return false;
    }
    int kind = index_of(kinds, (int)STELE_ARRAY_LEN(kinds), word[1], count[1]);
    int reason = index_of(reason_names, STELE_REASON_COUNT, word[4], count[4]);
    out_event->kind = (enum stele_history_kind)kind;
    out_event->reason = (enum stele_reason)reason;
    out_event->end_offset = out_event->bytes_before = 0;
    parse_case(words, out_event->recovery_case);
    if (kind == STELE_HISTORY_CLEAN &&
        (!parse_number(&words, &out_event->end_offset) || !parse_number(&words, &out_event->bytes_before)))
        return false;
    if (kind == STELE_HISTORY_DELETE && !parse_number(&words, &out_event->end_offset))
        out_event->end_offset = 0;
    return kind >= 0 && reason >= 0 && stele_text_number(word[0], count[0], &out_event->wall_ms) &&
           stele_text_number(word[2], count[2], &out_event->offset) &&
           stele_text_number(word[3], count[3], &out_event->bytes);
}

/* A crash can put anything in place of the end of a line. */
static bool is_printable(const char *line, size_t bytes)
{
    while (bytes > 0 && line[bytes - 1] >= ' ' && line[bytes - 1] <= 'z')
        bytes--;
    return bytes == 0;
}

bool stele_history_is_foreign(struct stele_env *env, const char *dir)
{
    char path[STELE_PATH_BYTES], tail[4 * LINE_BYTES_MAX];
    struct stele_history_event event;
    struct stele_file *file = NULL;
    int64_t end = 0;
    if (stele_path_join(path, dir, STELE_HISTORY_FILE) != STELE_OK ||
        env->vfs->ops->open(env->vfs, path, STELE_OPEN_READ, &file) != STELE_OK)
        return false;
    enum stele_err err = env->vfs->ops->size(file, &end);
    size_t bytes = stele_min_size((size_t)end, sizeof(tail));
    if (err == STELE_OK)
        err = stele_file_read(file, tail, bytes, end - (int64_t)bytes);
    env->vfs->ops->close(file);
    struct stele_text_scan lines = {.at = tail, .end = tail + (err == STELE_OK ? bytes : 0)};
    bool is_foreign = false;
    for (const char *line; stele_text_line(&lines, &line, &bytes) && lines.at[-1] == '\n';)
        is_foreign = bytes > 0 && (line[bytes - 1] == '+' || (bytes > 1 && line[0] == '0' && line[1] != ' '))
                         ? false
                         : is_foreign || (is_printable(line, bytes) && parse_line(line, bytes, &event));
    return is_foreign;
}

enum stele_err stele_history_read(struct stele_env *env, const char *dir,
                                  void (*each)(void *arg, const struct stele_history_event *event), void *arg)
{
    char path[STELE_PATH_BYTES];
    uint8_t *text = NULL;
    size_t count = 0, bytes;
    const char *line;
    struct stele_history_event event;
    enum stele_err err = stele_path_join(path, dir, STELE_HISTORY_FILE);
    if (err == STELE_OK)
        err = stele_stored_read_whole(env->vfs, env->mem, STELE_MEM_LOG, path, FILE_BYTES_MAX * 2, &text, &count);
    if (err == STELE_NOT_FOUND)
        return STELE_OK;
    if (err != STELE_OK)
        return err;
    struct stele_text_scan lines = {.at = (const char *)text, .end = (const char *)text + count};
    while (stele_text_line(&lines, &line, &bytes)) {
        if (lines.at[-1] == '\n' && parse_line(line, bytes, &event))
            each(arg, &event);
    }
    stele_mem_free(env->mem, text);
    return STELE_OK;
}
