stele_module(coordinator
    SOURCES
        assignor.c
        describe.c
        groups.c
        heartbeat.c
        members.c
        offsets.c
        ownership.c
        partition_set.c
        pattern.c
        rebalance.c
        records.c
        replay.c
        step.c
        subscriptions.c
        topics.c
    DEPS stele::proto PkgConfig::PCRE2)
