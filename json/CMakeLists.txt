stele_module(json
    SOURCES
        cluster.c
        groups.c
        logs.c
        record.c
        topics.c
        tree.c
    DEPS stele::client PkgConfig::CJSON)
