#include "host/remote/curl_library.h"

#include <dlfcn.h>
#include <pthread.h>
#include <stdbool.h>
#include <string.h>

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct stele_curl curl;
static bool is_loaded;

#ifdef STELE_STATIC
static enum stele_err open_library(struct stele_error *error)
{
    (void)error;
#define FUNCTION(name) .name = curl_##name,
    curl = (struct stele_curl){STELE_CURL_FUNCTIONS(FUNCTION)};
#undef FUNCTION
    return STELE_OK;
}
#else
#define LIBRARY "libcurl.so.4"

static bool find_functions(void *library)
{
    static const struct {
        const char *name;
        size_t offset;
    } functions[] = {
#define FUNCTION(name) {"curl_" #name, offsetof(struct stele_curl, name)},
        STELE_CURL_FUNCTIONS(FUNCTION)
#undef FUNCTION
    };
    for (size_t i = 0; i < STELE_ARRAY_LEN(functions); i++) {
        void *function = dlsym(library, functions[i].name);
        if (function == NULL)
            return false;
        memcpy((char *)&curl + functions[i].offset, &function, sizeof(function));
    }
    return true;
}

static enum stele_err open_library(struct stele_error *error)
{
    void *library = dlopen(LIBRARY, RTLD_NOW | RTLD_LOCAL);
    if (library == NULL || !find_functions(library)) {
        const char *why = dlerror();
        return stele_error_set(error, STELE_INVALID_CONFIG,
                               "cannot load libcurl (%s); install version 7.75 or later, on Debian with: apt-get "
                               "install libcurl4",
                               why != NULL ? why : LIBRARY);
    }
    return STELE_OK;
}
#endif

static enum stele_err load(struct stele_error *error)
{
    const enum stele_err err = open_library(error);
    if (err != STELE_OK)
        return err;
    const CURLcode code = curl.global_init(CURL_GLOBAL_DEFAULT);
    if (code != CURLE_OK)
        return stele_error_set(error, STELE_INVALID_CONFIG, "cannot initialize libcurl: %s", curl.easy_strerror(code));
    return STELE_OK;
}

const struct stele_curl *stele_curl_load(struct stele_error *error)
{
    pthread_mutex_lock(&lock);
    is_loaded = is_loaded || load(error) == STELE_OK;
    const struct stele_curl *loaded = is_loaded ? &curl : NULL;
    pthread_mutex_unlock(&lock);
    return loaded;
}
