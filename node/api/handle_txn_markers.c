#include "node/api/services.h"

void stele_handle_txn_markers(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}

void stele_handle_abort_hanging_txn(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}
