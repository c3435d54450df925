#include "node/api/services.h"

void stele_handle_init_transactions(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}

void stele_handle_add_partitions_to_txn(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}

void stele_handle_end_txn(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}

void stele_handle_describe_transaction(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}

void stele_handle_txn_admit(struct stele_server_call *call)
{
    stele_server_call_fail(call, "transactions are not supported");
}
