#include "node/api/services.h"

void stele_handle_alter_mirror(struct stele_server_call *call)
{
    stele_server_call_fail(call, "mirrors are not supported");
}

void stele_handle_describe_mirrors(struct stele_server_call *call)
{
    stele_server_call_fail(call, "mirrors are not supported");
}
