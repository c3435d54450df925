/* libcurl, loaded on first use. With its dependencies it would add several MiB and milliseconds to every node.
 * A static program has a smaller libcurl linked in. */
#ifndef STELE_HOST_REMOTE_CURL_LIBRARY_H
#define STELE_HOST_REMOTE_CURL_LIBRARY_H

#include "base/err.h"

#define CURL_DISABLE_TYPECHECK
#include <curl/curl.h>

#define STELE_CURL_FUNCTIONS(X)                                                                                        \
    X(global_init)                                                                                                     \
    X(easy_init)                                                                                                       \
    X(easy_setopt)                                                                                                     \
    X(easy_getinfo)                                                                                                    \
    X(easy_cleanup)                                                                                                    \
    X(easy_strerror)                                                                                                   \
    X(multi_init)                                                                                                      \
    X(multi_setopt)                                                                                                    \
    X(multi_add_handle)                                                                                                \
    X(multi_remove_handle)                                                                                             \
    X(multi_perform)                                                                                                   \
    X(multi_poll)                                                                                                      \
    X(multi_wakeup)                                                                                                    \
    X(multi_info_read)                                                                                                 \
    X(multi_cleanup)                                                                                                   \
    X(slist_append)                                                                                                    \
    X(slist_free_all)

struct stele_curl {
#define STELE_CURL_MEMBER(name) __typeof__(curl_##name) *(name);
    STELE_CURL_FUNCTIONS(STELE_CURL_MEMBER)
#undef STELE_CURL_MEMBER
};

/** The functions, valid until the process ends. Any thread may call it. NULL, with INVALID_CONFIG in `error`, if the
 * library is missing or unusable; a later call tries again. */
const struct stele_curl *stele_curl_load(struct stele_error *error);

#endif
