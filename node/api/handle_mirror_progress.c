#include "node/api/services.h"

void stele_handle_mirror_progress(struct stele_server_call *call)
{
    stele_server_call_fail(call, "mirrors are not supported");
}
