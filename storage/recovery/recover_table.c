#include "storage/recovery/recover_table.h"

#include "base/check.h"

#define ROW(site, name, facts, action)                                                                                 \
    {                                                                                                                  \
        STELE_SITE_##site, name, facts, STELE_ACTION_##action                                                          \
    }

/* clang-format off */
static const struct stele_recovery_row rows[] = {
    /* is source, is listed, no state, has source, cleaned below */
    ROW(SWAP,    "needed-source",         "10---",   KEEP),
    ROW(SWAP,    "replaced-source",       "11---",   DELETE),
    ROW(SWAP,    "committed-swap",        "010--",   COMPLETE_SWAP),
    ROW(SWAP,    "uncommitted-swap",      "000--",   DROP_SWAP),
    ROW(SWAP,    "stray-swap",            "0-11-",   DROP_SWAP),
    ROW(SWAP,    "imported-swap",         "0-100",   COMPLETE_SWAP),
    ROW(SWAP,    "imported-clean",        "0-101",   DROP_SWAP),
    /* setting aside, recorded deletion, marked deletion, lacks segments, has deleted files, lacks all */
    ROW(FRONT,   "intact-front",          "0000-0",  KEEP),
    ROW(FRONT,   "marked-deletion",       "0010-0",  KEEP),
    ROW(FRONT,   "unfinished-set-aside",  "1-----",  SET_ASIDE),
    ROW(FRONT,   "unfinished-deletion",   "01----",  DELETE),
    ROW(FRONT,   "unrecorded-deletion",   "00-11-",  RESTORE),
    ROW(FRONT,   "lost-first-segments",   "00-10-",  DAMAGE),
    ROW(FRONT,   "lost-all-segments",     "00-0-1",  FAIL),
    /* no index, bad transaction index, known damage, unlisted, bad tail */
    ROW(SEGMENT, "intact-segment",        "00000",   KEEP),
    ROW(SEGMENT, "missing-index",         "1----",   REBUILD),
    ROW(SEGMENT, "corrupt-index",         "01---",   REBUILD),
    ROW(SEGMENT, "known-damage",          "001--",   SCAN),
    ROW(SEGMENT, "unlisted-segment",      "0001-",   SCAN),
    ROW(SEGMENT, "unexpected-tail",       "00001",   SCAN),
    /* suspect, unconfirmed, other batch, other index */
    ROW(POINT,   "intact-point",          "0000",    KEEP),
    ROW(POINT,   "suspect-point",         "1---",    SCAN),
    ROW(POINT,   "unconfirmed-point",     "01--",    SCAN),
    ROW(POINT,   "outdated-point",        "001-",    SCAN),
    ROW(POINT,   "unindexed-point",       "0001",    SCAN),
    /* is empty, refetchable, is older, is newer, below point */
    ROW(OVERLAP, "empty-overlap",         "1----",   DELETE),
    ROW(OVERLAP, "mixed-copies",          "01---",   DAMAGE),
    ROW(OVERLAP, "stale-segment",         "001--",   DELETE),
    ROW(OVERLAP, "stale-tail",            "0001-",   TRUNCATE),
    ROW(OVERLAP, "unsynced-overlap",      "00000",   DELETE),
    ROW(OVERLAP, "ambiguous-overlap",     "00001",   FAIL),
    /* invalid, missing, below start, below point, unreadable */
    ROW(BREAK,   "contiguous",            "00---",   KEEP),
    ROW(BREAK,   "deleted-range",         "-11--",   KEEP),
    ROW(BREAK,   "padding",               "10---",   UNPAD),
    ROW(BREAK,   "missing-records",       "0101-",   DAMAGE),
    ROW(BREAK,   "corrupt-batch",         "11010",   DAMAGE),
    ROW(BREAK,   "unreadable-sector",     "11011",   DAMAGE),
    ROW(BREAK,   "lost-tail",             "0100-",   TRUNCATE),
    ROW(BREAK,   "torn-tail",             "1100-",   TRUNCATE),
    /* unknown, in damage, no segment, below start, below imported start, gap follows, below point */
    ROW(END,     "intact-end",            "0000000", KEEP),
    ROW(END,     "unreadable-end",        "1------", FAIL),
    ROW(END,     "corrupt-end",           "01-----", DAMAGE),
    ROW(END,     "empty-log",             "001----", CREATE),
    ROW(END,     "end-below-start",       "0001---", DELETE),
    ROW(END,     "imported-start",        "00001--", SET_ASIDE),
    ROW(END,     "compacted-end",         "000001-", ROLL),
    ROW(END,     "lost-end",              "0000001", DAMAGE),
    /* mixed, lost state, not listed, wrong sum */
    ROW(RANGE,   "intact-range",          "0000",    KEEP),
    ROW(RANGE,   "mixed-history",         "1---",    DAMAGE),
    ROW(RANGE,   "lost-compaction-state", "01--",    DAMAGE),
    ROW(RANGE,   "replaced-segment",      "001-",    DAMAGE),
    ROW(RANGE,   "wrong-header-sum",      "0001",    DAMAGE),
    /* above end, other end, other log */
    ROW(HORIZON, "intact-horizon",        "0--",     KEEP),
    ROW(HORIZON, "paused-fetch",          "100",     KEEP),
    ROW(HORIZON, "interrupted-fetch",     "11-",     LOWER),
    ROW(HORIZON, "foreign-horizon",       "101",     LOWER),
};
/* clang-format on */

const struct stele_recovery_row *stele_recovery_row(size_t index)
{
    return index < STELE_ARRAY_LEN(rows) ? &rows[index] : NULL;
}

bool stele_recovery_row_matches(const struct stele_recovery_row *row, const bool facts[STELE_FACTS_MAX])
{
    for (int i = 0; row->facts[i] != 0; i++) {
        if (row->facts[i] == (facts[i] ? '0' : '1'))
            return false;
    }
    return true;
}

const struct stele_recovery_row *stele_recovery_decide(enum stele_recovery_site site, const bool facts[STELE_FACTS_MAX])
{
    size_t at = 0;
    while (rows[at].site != site || !stele_recovery_row_matches(&rows[at], facts)) {
        at++;
        STELE_ASSERT(at < STELE_ARRAY_LEN(rows));
    }
    return &rows[at];
}
