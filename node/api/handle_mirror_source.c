#include "node/api/services.h"

void stele_handle_describe_mirror_source(struct stele_server_call *call)
{
    stele_server_call_fail(call, "mirrors are not supported");
}

void stele_handle_fetch_mirror_source(struct stele_server_call *call)
{
    stele_server_call_fail(call, "mirrors are not supported");
}
