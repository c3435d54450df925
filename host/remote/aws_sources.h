/* The five sources of credentials, in AWS's order: the environment, a web identity, the shared credentials file, the
 * container's endpoint and the instance's endpoint. The first one that is configured decides, even if it fails. No
 * endpoint is contacted unless a variable or a setting asks for it. */
#ifndef STELE_HOST_REMOTE_AWS_SOURCES_H
#define STELE_HOST_REMOTE_AWS_SOURCES_H

#include "host/remote/aws_text.h"
#include "host/remote/transfer.h"

struct stele_aws_sources {
    struct stele_mem *mem;
    const char *ca_file;               /* for the endpoints that variables name; may be NULL */
    const char *sts_url, *sts_ca_file; /* AWS's own STS; the second may be NULL */
    const char *instance_endpoint;     /* NULL: AWS_EC2_METADATA_SERVICE_ENDPOINT, or none */
};

/** Blocks on files and requests. `*out_source` is a static text for messages. Errors: INVALID_CONFIG, CANCELLED, and
 * those of base/http.h; `error` quotes no secret. */
STELE_MUST_CHECK enum stele_err stele_aws_sources_fetch(const struct stele_aws_sources *sources,
                                                        struct stele_transfer_session *session,
                                                        struct stele_aws_keys *out_keys, const char **out_source,
                                                        struct stele_error *error);

/** Whether the container's token may be sent to `url`: over TLS, to loopback, or to the agents of ECS and EKS. */
bool stele_aws_container_url_is_allowed(const char *url);

#endif
