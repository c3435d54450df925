#include "node/api/services.h"

void stele_handle_list_transactions(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}
