// Turns text into the terms of the search. The index and the query must use the same rules.
import { stemmer } from 'stemmer';

/** The words of a question that say nothing about its subject. */
const STOP_WORDS = new Set(
  `a about across actually after again all also am an and any anyone anything are as at avoid be because been being best both but by can cannot could
  d did didn do does doesn doing don else for from get gets getting go goes going got had happen happens has have having he help her here
  his how i if in into is isn it its just know let like ll m make many may me might mine much must my myself need needs no not now of off
  on or our out own please possible re really s say says shall she should so some someone something still such t than that the their
  them then there these they thing things this those to too up us use used uses using ve very via want wants was way we were what
  whats when where whether which while who whose why will with without won would you your distrokv`.split(/\s+/),
);

/** Phrases that mean one word, and words that the stemmer does not bring to their root. @type {[RegExp, string][]} */
const SPELLINGS = [
  [/\bback(?:s|ed|ing)?(?: (?:it|them|everything))?[ -]up\b/g, 'backup'],
  [/\broll(?:s|ed|ing)?(?: it)?[ -]back\b/g, 'rollback'],
  [/\bshut(?:s|ting)?(?: it)?[ -]down\b/g, 'shutdown'],
  [/\bset(?:s|ting)?[ -]up\b/g, 'setup'],
  [/\blog(?:s|ged|ging)?[ -]in\b(?! (?:the|a)\b)/g, 'login'],
  [/\bget(?:ting)? started\b/g, 'quickstart start'],
  [/\btim(?:e|es|ed|ing)[ -]out\b/g, 'timeout'],
  [/\bhigh(?:ly)?[ -]availab\w+/g, 'ha'],
  [/\btime to live\b/g, 'ttl'],
  [/\breal[ -]time\b/g, 'realtime'],
  [/\bout of memory\b/g, 'oom memory'],
  [/\bfailures?\b/g, 'fail'],
  [/\b(?:expiry|expiration)\b/g, 'expire'],
  [/\brecovery\b/g, 'recover'],
  [/\bdeployments?\b/g, 'deploy'],
  [/\b(?:lost|loss|losses)\b/g, 'lose'],
  [/\bindices\b/g, 'index'],
  [/\b(?:written|wrote)\b/g, 'write'],
  [/\b(?:dies|died|dying)\b/g, 'die'],
  [/\b(?:slower|slowly|slowest)\b/g, 'slow'],
  [/\b(?:faster|fastest)\b/g, 'fast'],
  [/\b(?:larger|largest)\b/g, 'large'],
  [/\bapps?\b/g, 'application'],
  [/\bcompatibility\b/g, 'compatible'],
  [/\b(next|node)\.?js\b/g, '$1js'],
];

/**
 * Returns the stems of the words of `text`, in order. A name such as `onFailure` counts whole, and by its parts.
 *
 * @param {string} text
 */
export function termsOf(text) {
  let plain = text.replace(/\b[a-z]+(?:[A-Z][a-z]+)+\b/g, (name) => `${name} ${name.replace(/[A-Z]/g, ' $&')}`).toLowerCase();
  for (const [pattern, word] of SPELLINGS) plain = plain.replace(pattern, word);
  return (plain.match(/[\p{L}\p{N}]+/gu) ?? []).filter((word) => !STOP_WORDS.has(word)).map((word) => stemmer(word));
}

/** Ways to ask, and the word of the manual that they stand for. @type {[RegExp, string][]} */
const IDIOMS = [
  [/^what(?: is|'s| are) (?:an? )?(?=\w+\W*$)/i, 'concepts '],
  [/\b(?:(?:wo|does|is)n['’]?t|(?:will|does|is) not|fails? to) (?=start|boot|work|connect|respond|join)/gi, 'troubleshooting '],
  [/\bhow many (?:servers|nodes|machines|members)\b/gi, 'sizing members'],
  [/\b(?:times|calls|requests) (?:per|a) (?:second|minute|hour)\b/gi, 'rate limit'],
  [/\b(?:only|exactly|just) one (?=process|instance|server|machine|worker)/gi, 'exclusive one '],
  [/(?<=\b(?:jobs?|queues?) (?:is |are |gets? )?)back(?:s|ed|ing)? up\b/gi, 'backlog'],
  [/\b(?:delete|remove)[ds]? (?:themselves|itself|automatically)\b|\bauto(?:matically)?[ -](?:delete|remove)\b/gi, 'expire'],
  [/\b(?:gives?|gave|giving) up\b|\bout of (?:retries|attempts)\b/gi, 'fails dead'],
  [/\b(?:choose|pick)\b(?=.*\bleader\b)/gi, 'elect'],
];

/**
 * Returns the distinct terms of a question.
 *
 * @param {string} query
 */
export const termsOfQuery = (query) => [
  ...new Set(termsOf(IDIOMS.reduce((text, [idiom, word]) => text.replace(idiom, word), query.trim()))),
];

/**
 * Each line has words that users say, and after the colon those that the manual says for the same thing. All of
 * them are stemmed, so "setting" would stand for "set" too.
 */
const SYNONYMS = `
  look see view browse peek explore examine debug gui ui viewer: inspect look browse dashboard
  task worker background: job queue
  die crash killed throw exception: fail crash dead
  broken damaged corrupt: corrupt damage repair
  dlq poison: dead
  cron recurring periodic nightly daily hourly weekly night hour minute repeat tomorrow: schedule cron
  later postpone defer: delay later
  backlog pile piling lag behind depth growing stuck: backlog waiting
  alarm alert: alert monitor
  prometheus grafana observability: metrics monitor
  notify notified live react subscribe subscription listen pubsub realtime push stream sse websocket: watch
  ttl expire temporary evict disappear vanish: expire ttl
  automatically auto: automatic
  mutex exclusive semaphore singleton simultaneously: lock
  atomic atomically together acid cas: transaction atomic
  paginate pagination paging iterate scan enumerate: list page cursor
  query filter lookup search secondary column attribute property: index field find
  duplicate dedupe deduplicate twice idempotent: duplicate unique once
  validate validation: schema validate
  counter: increment count
  fifo sequential sequence sequentially serially: order group
  throttle: rate limit
  parallel concurrently: concurrency parallel
  fsync fdatasync sync durable durability flush synchronous persist persistent: sync durable
  outage cut: power fail
  speed fast throughput benchmark latency quick: performance fast speed
  big huge size maximum max biggest: large limit size
  ram oom: memory
  restore recover undo: restore recover
  snapshot dump: backup snapshot export
  migrate switch convert replace: migrate move replace
  move scale grow: move migrate
  node machine server host replica: member machine
  instance: process
  remove delete erase drop: delete remove
  ssl https encrypt encryption certificate cert mtls secure: tls security certificate
  login password permission rbac auth authentication authorization credentials: authentication user role security
  k8s: kubernetes
  docker container systemd production compose: deploy container
  tenant customer: tenant customer
  version newer: upgrade
  downgrade: rollback
  mock fake jest vitest unit: test
  install setup begin tutorial beginner: install quickstart
  config configure option flag env: configuration flag option
  cli terminal shell: command terminal
  database db: store
  save put insert: write set
  fetch retrieve: read
  majority: quorum
  ha redundancy redundant outgrow outgrew: cluster
  datacenter region site dr: standby site
  accidentally accident: mistake
  binary blob buffer image: bytes
  overwrite race clobber: conflict lost
  hardware cpu: sizing
  mature stable ready: status
  unsupported supported missing: compatible differences
  problem wrong diagnose: troubleshooting
  hog hogging fair fairness starve noisy: limit share
  down offline unavailable unreachable: fail down unavailable
  consistent consistency safe stale: guarantee linearizable
  windows mac macos bun os arm: platform
  multiple several pm2: several share
  stop exit quit graceful gracefully sigterm: shutdown close stop
  aws minio bucket cloud: s3
  full: full quota space
  bug caveat: known issue
  sqlite local serverless: embedded
`;

/** @type {Map<string, string[]>} */
export const synonyms = new Map();
for (const line of SYNONYMS.trim().split('\n')) {
  const [said, meant] = line.split(':').map(termsOf);
  for (const term of said) synonyms.set(term, [...(synonyms.get(term) ?? []), ...meant]);
}
