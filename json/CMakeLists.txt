stele_module(json
    SOURCES
        acls.c
        cluster.c
        groups.c
        logs.c
        mirrors.c
        quotas.c
        record.c
        settings.c
        topics.c
        transactions.c
        tree.c
        users.c
        verdicts.c
    DEPS stele::client stele::schema stele::verdict PkgConfig::CJSON)
