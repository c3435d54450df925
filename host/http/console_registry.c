#include "host/http/console_registry.h"

#include "base/properties.h"
#include "host/system/heap.h"

#include <errno.h>
#include <stdio.h>

#define URL_SETTING "http.console.registry.url"
#define FILE_SETTING "http.console.registry.file"

enum { FILE_BYTES_MAX = 64 << 10, TIMEOUT_MS = 4000 };

struct file {
    char text[FILE_BYTES_MAX + 1];
    struct stele_property property;
};

/* Other properties are skipped, so that an application's file can be used. */
static enum stele_err read_file(const char *path, struct stele_arena *arena, struct stele_registry_properties *out,
                                struct stele_error *error)
{
    struct stele_properties reader;
    struct file *file = stele_arena_alloc(arena, sizeof(*file));
    if (file == NULL)
        return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    FILE *stream = fopen(path, "re");
    const size_t bytes = stream != NULL ? fread(file->text, 1, sizeof(file->text), stream) : 0;
    const int failure = stream == NULL || ferror(stream) ? errno : bytes > FILE_BYTES_MAX ? EFBIG : 0;
    if (stream != NULL)
        (void)fclose(stream);
    if (failure != 0)
        return stele_error_set(error, STELE_INVALID_CONFIG, FILE_SETTING ": cannot read %s: %s", path,
                               strerror(failure));
    stele_properties_init(&reader, file->text, bytes);
    for (struct stele_property *property = &file->property; stele_properties_next(&reader, property);) {
        if (property->fault != NULL)
            return stele_error_set(error, STELE_INVALID_CONFIG, "%s:%d: %s", path, property->line, property->fault);
        const char **value = stele_registry_property(out, property->name);
        if (value != NULL && (*value = stele_arena_string(arena, property->value, strlen(property->value))) == NULL)
            return stele_error_set(error, STELE_NO_MEMORY, "out of memory");
    }
    return STELE_OK;
}

enum stele_err stele_console_registry_open(struct stele_mem *mem, const struct stele_settings *settings,
                                           struct stele_schema_cache **out_cache, struct stele_error *error)
{
    const char *url = stele_settings_text(settings, URL_SETTING), *path = stele_settings_text(settings, FILE_SETTING);
    struct stele_registry_properties properties = {{NULL}};
    struct stele_arena arena;
    struct stele_error cause;
    *out_cache = NULL;
    if (url[0] == 0 && path[0] == 0)
        return STELE_OK;
    if (strchr(url, '@') != NULL)
        return stele_error_set(
            error, STELE_INVALID_CONFIG,
            URL_SETTING
            " must have no password, because clients can read it; set basic.auth.user.info in " FILE_SETTING);
    stele_arena_init(&arena, mem, STELE_MEM_HOST, 0);
    arena.is_secret = true;
    enum stele_err err = path[0] != 0 ? read_file(path, &arena, &properties, error) : STELE_OK;
    if (url[0] != 0)
        *stele_registry_property(&properties, STELE_REGISTRY_URL) = url;
    if (err == STELE_OK && (*out_cache = stele_registry_client_new(mem, &properties, TIMEOUT_MS, &cause)) == NULL)
        err = stele_error_set(error, cause.err, URL_SETTING "%s: %s", path[0] != 0 ? " or " FILE_SETTING : "",
                              cause.text);
    stele_arena_deinit(&arena);
    return err;
}

enum stele_err stele_console_registry_check(const struct stele_settings *settings, struct stele_error *error)
{
    struct stele_mem mem;
    struct stele_schema_cache *cache;
    stele_mem_init(&mem, stele_heap_source(), 0);
    const enum stele_err err = stele_console_registry_open(&mem, settings, &cache, error);
    stele_registry_client_free(cache);
    return err;
}
