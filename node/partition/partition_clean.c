#include "node/partition/partition_clean.h"

#include "node/partition/partition_struct.h"

bool stele_partition__is_cleaning(const struct stele_partition *partition)
{
    return partition->cleaning.pass != NULL;
}

void stele_partition__cancel_cleaning(struct stele_partition *partition)
{
    partition->cleaning.is_cancelled = partition->cleaning.pass != NULL;
}
