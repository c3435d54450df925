# The scenarios of sim/scenarios, as "NAME GUARD FAILURE [SEEDS]". Each must pass with SEEDS seeds (default 4). With the
# guard off (0: no single guard prevents the failure), one of 60 seeds must print FAILURE, a regular expression.
# Paths are relative to cluster-tests.
foreach(scenario
    "s01-watermark 15 D5|G1:.*loses.committed"
    "s02-power 36 D5"
    "s03-late-diverging-fetch 13 D11 2"
    "s03-two-elections 0 -"
    "s04-rewound 15 D2"
    "s05-empty-joiner 10 it.is.so:.*B.in-sync"
    "s06-last-in-sync 25 D13:.the.ELR"
    "s07-cut-off-controller 27 nodes.do.not.stop"
    "s08-slow-leader 0 -"
    "s09-directory 0 -"
    "s16-pause-and-kill 8 records->end_offset"
    "s17-membership 18 K8|K16"
    "s18-seen-and-cut 2 acknowledged"
    "s19-empty-voter 0 -"
    "s20-taken-out 0 -"
    "s21-unreadable 0 -"
    "s22-write-fails 0 -"
    "s23-full 0 -"
    "s24-rot 0 - 20"
    "s25-metadata-rot 0 -"
    "s26-rack 15 D5"
    "s27-majority-without 21 K7"
    "s28-too-early 21 K7"
    "s29-forgotten 18 K8"
    "s33-left-behind 0 -"
    "s35-uncommitted 21 K7"
    "s42-deaf 0 -"
    "s43-replaced-voters 28 any.controls"
    "s44-wrong-clock 30 D31"
    "s45-lost-files 31 D5|D7|D21"
    "s46-remount 36 D5"
    "s47-away-past-tombstones 44 it.is.so:.*REPLICA_REFILLS"
    "s48-fill-over-gaps 0 -"
    "s49-one-after-the-other 31 D5|D7|D21|L1:"
    "s50-back-first 36 D5"
    "s51-hole-at-the-end 0 -"
    "s52-backup-overlaps 0 -"
    "s53-unreadable-sectors 0 -"
    "s54-idle-segment 37 REPLICA_REPAIRED"
    "s55-damaged-and-eligible 33 it.is.so:.*A.leads"
    "s56-refetch-interrupted 0 -"
    "s57-epoch-too-high 0 -"
    "s58-base-offset-served 0 -"
    "s59-none-intact 0 -"
    "s60-lost-everywhere 0 -"
    "s61-cleaned-and-forced 0 -"
    "s62-late-marker 251 ST5|ST6 1"
    "s63-late-admission 245 ST5|ST9 1"
    "s64-lost-decision 60 ST5|ST9 1"
    "s65-commits-without-power 540 ST11"
    "s66-commit-after-metadata-failure 0 -"
    "s70-stalls 0 -"
    "s71-flapping 0 - 2"
    "s72-cut-off-leader 0 -"
    "s73-cut-transactions 570 L13 1"
    "s74-stalled-transactions 0 - 2"
    "s81-unreachable 1583 L13 2"
    "s83-newcomers 0 - 2"
    "s84-newcomers-without-a-quorum 0 - 2"
    "s85-forgotten-connections 1558 L13 1"
    "s100-journal 3014 REPLICA_INCOMPLETE|D5|D11 2"
    "s101-new-directory-full 0 - 2"
    "self-abandoned-backup 0 - 3"
    "self-busy-operator 0 - 2"
    "self-late-unthrottle 0 - 2"
    "self-rot-below-the-start 0 - 2"
    "self-unregistered-voter 0 - 2"
    "b07-read-in-the-rack 0 -"
    "b22-lost-answer 11 D2|D11")
    string(REPLACE " " ";" scenario ${scenario})
    list(GET scenario 0 name)
    list(GET scenario 1 guard)
    list(GET scenario 2 failure)
    set(worlds 4)
    list(LENGTH scenario words)
    if(words GREATER 3)
        list(GET scenario 3 worlds)
    endif()
    set(arguments --script ${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios/${name}.script)
    math(EXPR half "(${worlds} + 1) / 2")
    stele_sampled_test(sim_scenario_${name} COMMAND sim_cluster ${arguments} SAMPLE --seeds ${half} WHOLE --seeds ${worlds})
    if(STELE_MUTATIONS AND guard GREATER 0)
        add_test(NAME sim_scenario_${name}_off COMMAND sim_cluster --mutation ${guard} ${arguments} --seeds 60 --failures 1)
        set_tests_properties(sim_scenario_${name}_off PROPERTIES LABELS "sim;long" TIMEOUT 600 PASS_REGULAR_EXPRESSION ${failure})
    endif()
endforeach()
add_test(NAME sim_scenario_self-many-pieces
    COMMAND sim_cluster --script ${CMAKE_CURRENT_SOURCE_DIR}/sim/scenarios/self-many-pieces.script --seeds 2)
set_tests_properties(sim_scenario_self-many-pieces PROPERTIES LABELS long TIMEOUT 600)
