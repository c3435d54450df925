// The parts of the API's responses that the pages use (docs/console.md). This file is not embedded.

type Known = number | null;

export interface Page {
  first: number;
  total: number;
}

export interface Member {
  node: number;
  state: string;
  controller: boolean;
  rack: string | null;
  version: string | null;
  last_heard_ms: Known;
  listeners: string[];
}
export interface Cluster {
  cluster_id: string;
  controller: Known;
  level: number;
  topics: number;
  partitions: number;
  local: boolean;
  leaderless_partitions: number;
  lagging_partitions: number;
  under_replicated_online: number;
  moving_partitions: number;
  nodes: Member[];
}
export interface Quorum {
  leader: Known;
  leader_epoch: number;
  members: { node: number; role: string; lag: Known }[];
}

export interface Finding {
  check: string;
  rule: string;
  severity: string;
  summary: string;
  cause: string | null;
  subjects: string[];
  subject_count: number;
  fixes: { text: string; command: string | null; on_node: boolean; loses_data: boolean }[];
}
export interface Report {
  status: string;
  findings: Finding[];
  not_checked: { check: string; reason: string }[];
}

export interface Backup extends Page {
  reason: string;
  state: string;
  failure: string | null;
  interval_ms: number;
  snapshot_ms: Known;
  oldest_snapshot_ms: Known;
  lost_offsets: Known;
  hidden_topics: number;
  topics: { topic: string; state: string; lost_offsets: Known; failure: string | null }[];
}

export interface NodeMetrics {
  node: number;
  error: string | null;
  uptime_ms: Known;
  metrics: Record<string, number>;
}

export interface Directory {
  path: string;
  state: string;
  partitions: number;
  bytes: Known;
  free_bytes: number;
  reserve_bytes: number;
}
export interface Acl {
  permission: string;
  principal: string;
  host: string;
  operation: string;
  resource_type: string;
  pattern_type: string;
  name: string;
}

export interface Credential {
  user: string;
  mechanism: string;
  iterations: number;
  source: string;
}
export interface Quota {
  user: string | null;
  client_id: string | null;
  producer_byte_rate: Known;
  consumer_byte_rate: Known;
}

export interface TopicListing {
  name: string;
  internal: boolean;
  partitions: number;
  replication_factor: Known;
  offline_partitions: number;
  under_replicated_partitions: number;
  id: string;
  measured_partitions: number;
  bytes: Known;
  records: Known;
  appended_bytes: number;
  appended_records: number;
  leader_epochs: number;
  bytes_per_second?: number;
  records_per_second?: number;
}
export interface Setting {
  name: string;
  value: string | null;
  origin: string;
  doc: string | null;
  warning: string | null;
}
export interface Partition {
  partition: number;
  leader: Known;
  leader_epoch: Known;
  replicas: number[];
  isr: number[];
  state: string;
  elr: number[];
  adding: number[];
  removing: number[];
  log_start_offset: Known;
  high_watermark: Known;
  lag: Known[];
  local_start_offset: Known;
  bucket_end_offset: Known;
  bucket_bytes: Known;
  bucket_failure: string | null;
  replica_states: { node: number; log_end_offset: Known; lag: Known; last_caught_up_ms: Known }[];
  error: string | null;
}
export interface Topic {
  name: string;
  settings: { name: string; value: string }[];
  partitions: Partition[];
}

export interface Segment {
  base_offset: number;
  next_offset: number;
  bytes: number;
  largest_timestamp: Known;
  rolled_because: string;
  kept_because: string;
  delete_at: Known;
}
export interface Log {
  directory: string;
  leader_epoch: Known;
  log_start_offset: number;
  high_watermark: number;
  log_end_offset: number;
  bytes: number;
  segment_count: number;
  segments: Segment[];
  epochs: { epoch: number; start_offset: number }[];
  damages: { first_offset: number; last_offset: number }[];
  events: { time: number; kind: string; offset: Known; bytes: number; reason: string }[];
  compaction?: { explanation: string; cleaned_offset: number };
  bucket?: {
    use: 'tier' | 'backup';
    start_offset: number;
    end_offset: number;
    bytes: number;
    local_start_offset: number | null;
    waiting_offsets: number;
    failure: string | null;
  };
}
export interface Position {
  name: string;
  state: string;
  offset: number;
  commit_time: Known;
}

export interface GroupListing {
  uncommitted_partitions?: number;
  name: string;
  type: 'share' | null;
  state: string;
  members: number;
  offsets: number;
  coordinator: Known;
  lag_records: Known;
  lag_seconds: Known;
  commit_time?: Known;
}
export interface Group {
  uncommitted_partitions?: number;
  name: string;
  state: string;
  coordinator: Known;
  assignor: string | null;
  classic_protocol_type: string | null;
  type: 'share' | null;
  in_flight?: number;
  retrying?: number;
  failed?: number;
  dead_letters?: number;
  group_epoch: number;
  lag_records: Known;
  lag_seconds: Known;
  members: {
    member_id: string;
    instance_id: string | null;
    client_id: string;
    host: string;
    state: string;
    assignment: { topic: string; partitions: number[] }[];
  }[];
  partitions: {
    topic: string;
    partition: number;
    offset: Known;
    in_flight?: number;
    retrying?: number;
    failed?: number;
    dead_letters?: number;
    deleted?: number;
    commit_time: Known;
    blocking_offset?: Known;
    blocking_deliveries?: Known;
    blocking_ms?: Known;
    blocking_member?: string | null;
    dead_letter_error?: string | null;
    high_watermark: Known;
    lag_records: Known;
    lag_seconds: Known;
    owner: string | null;
    client_id: string | null;
  }[];
}
export interface GroupPage extends Page {
  groups: Group[];
  rebalances: Rebalance[];
  commit_time?: Known;
  dropped?: number;
  deleted?: number;
  dead_letter_topic?: string | null;
  dead_letter_state?: string;
  dead_letter_problem?: string;
  dead_letter_reason?: string;
}
export interface Rebalance {
  time: Known;
  group_epoch: number;
  cause: string;
  detail: string;
  members: Known;
  duration_ms: Known;
}

export interface Decoded {
  ok: boolean;
  schema?: string;
  format?: string;
  message?: string;
  json?: string;
  json_bytes?: number;
  error?: string;
}
export interface Pair {
  key?: string | null;
  key_base64?: string;
  key_bytes?: number;
  value?: string | null;
  value_base64?: string;
  value_bytes?: number;
  decoded?: { key: Decoded | null; value: Decoded | null }; // only of a record
}
export interface LogRecord extends Pair {
  partition: number;
  offset: number;
  timestamp: number;
  timestamp_digits?: string; // added by the page where the number may be rounded
  headers: Pair[];
  header_count?: number;
}
export interface Records {
  records: LogRecord[];
  first_offset: number;
  next_offset: number;
  log_start_offset: number;
  last_stable_offset: number;
  high_watermark: number;
}

export interface Transaction {
  transactional_id: string;
  state: string;
  producer_id: number;
  coordinator: Known;
  open_ms: number;
  timeout_ms: number;
  partition_count: number;
}
export interface Blocker {
  topic: string;
  partition: number;
  start_offset: number;
  blocked_ms: number;
  producer_id: number;
  transactional_id: string | null;
  status: 'live' | 'hanging' | 'unverified';
  reason: string;
}

export interface Lag {
  lag_records: Known;
  lag_bytes: Known;
  lag_ms: Known;
}
export interface Mirror extends Lag {
  name: string;
  state: string;
  source: string;
  topic_pattern: string;
  excluded_topic_pattern: string | null;
  unmatched: { setting: string; item: string }[];
  refused_groups: string[];
  poll_error: string | null;
  groups_copied: number;
  partition_count: number;
  topics: (Lag & { name: string; state: string; partition_count: number; message: string | null })[];
  partitions: {
    topic: string;
    partition: number;
    state: string;
    message: string | null;
    high_watermark: Known;
    source_end_offset: Known;
  }[];
}

export interface Responses {
  readyz: string;
  'api/cluster': Cluster;
  'api/quorum': Quorum;
  'api/doctor': Report;
  'api/backup': Backup;
  'api/metrics': { nodes: NodeMetrics[] };
  'api/topics': Page & { topics: TopicListing[] };
  'api/partitions': Page & { topics: Topic[] };
  'api/log': Page & { logs: Log[] };
  'api/positions': { groups: Position[]; unchecked_groups: number };
  'api/groups': Page & { groups: GroupListing[]; unchecked_groups: number };
  'api/group': GroupPage;
  'api/transactions': Page & { transactions: Transaction[] };
  'api/blockers': Page & { blocks: Blocker[]; all_partitions_checked: boolean };
  'api/mirrors': Page & { mirrors: Mirror[] };
  'api/records': Records;
  'api/download': string;
  'api/ranges': {
    ranges: { partition: number; start: Known; end: Known; high_watermark: Known; error: string | null }[];
  };
  'api/schema': { key: string | null; value: string | null };
  'api/search': {
    records: LogRecord[];
    next_offsets: number[];
    errors: (string | null)[];
    resume_offsets?: (number | null)[]; // a load balancer may reach an older node
    scanned_records: number;
    scanned_bytes: number;
    undecoded_records?: number;
    decode_error?: string | null;
    stalled: string | null;
  };
  'api/settings': { settings: Setting[] };
  'api/disks': { nodes: { node: number; error: string | null; directories: Directory[] }[] };
  'api/users': Page & { credentials: Credential[] };
  'api/quotas': Page & { quotas: Quota[] };
  'api/acls': Page & { acls: Acl[]; authorizer: boolean };
}

/** The last response to a request. A value stays when a later refresh fails. */
export interface Source<T> {
  value?: T;
  error?: string;
  status?: number; // HTTP status of the error; 0: the node did not respond
}
