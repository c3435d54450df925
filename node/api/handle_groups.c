/* Group requests. */
#include "node/api/services.h"

#define NOT_SERVED(stem)                                                                                               \
    void stele_handle_##stem(struct stele_server_call *call)                                                           \
    {                                                                                                                  \
        stele_server_call_fail(call, "a request of an api that is not served");                                        \
    }
NOT_SERVED(offset_commit)
NOT_SERVED(offset_fetch)
NOT_SERVED(find_coordinator)
NOT_SERVED(list_groups)
NOT_SERVED(delete_group)
NOT_SERVED(offset_delete)
NOT_SERVED(group_heartbeat)
NOT_SERVED(describe_group)
NOT_SERVED(offset_lag)
