# What the client libraries do. test_client_libraries.py plays it against a cluster of three nodes and two proxies, with
# the client for Python, and with the one for JavaScript in Node.js and in a browser. Names and times are Python's.
#
# A step begins with a method and its arguments. Its other members are options of the call, but for these:
#   gives, raises, error   the result; or the class of the error, and its members. Only the members named are compared
#   receipt                what on_receipt is given, each time
#   as                     a name for the result, or for the idempotency key of the error. $k is new in each case
#   by                     another client (connect)
#   begin                  a name: the step runs in the background until the step "end"
#   in: pool               the call runs in a worker of multiprocessing
#   cancel                 a signal that cancels the call when it is closed (JavaScript)
# Other steps:
#   kill, stop, start, pause, resume   these processes
#   threads, processes, repeat         so many times its "steps"; $n counts those at once, $turn the others
#   standing   its "steps" run while the test's clock stands. Two seconds after a pause, the proxies give up on a node
#              and refuse requests at once, so a case that needs them to wait must not lose that time
#   until    a proxy has counted this metric since the last "begin"; gives its name
#   session  a new client's session(), with this token
#   member   of a result: [RESULT, NAME or INDEX, ...]
#   take     so many changes from a follower; close ends it
#   catch_up   takes pages of changes up to a complete one, and sets $position; gives their `count`, and the `last` seven
#   catch_up_again   likewise, but leaves out keys that it was told last time with the same etag: a late node repeats them
#   see_list_ends    the proxies learn where the lists of changes end, so that a late node repeats no earlier writes
#   lose_positions   the nodes forget their lists of changes
#   relay    the faults of the next requests (faulty_relay.py), the last of them for all that follow; ~ is none
#   deliver  passes on the requests that the relay has delayed; gives their statuses
#   age      the cluster's clock seems to move on by so many seconds
#   sent     waits for so many requests since then, and gives all
# Tags make values: !hex, !bytes, !iterator, !times [N, TEXT], !each [N, VALUE with $i], !joined, !function, !undefined.
#   !reads is a function for transact() that reads a key.
#   !line {OP: ARGUMENTS, OPTIONS} is a Line. !appends [TEXT, STEPS] is a function for update(): it plays its next step,
#   and returns the old value with the text behind it.
# Others compare: !between [LEAST, MOST], !matches PATTERN, !unordered [LIST], !unlike [VALUE].

namespaces:
  default: {kind: mixed}
  bank: {kind: cas}
  social: {kind: crdt}
  cache: {kind: lww}
  calm: {kind: mixed, read_else: eventual, read_within_ms: 50, write_else: eventual, write_within_ms: 50}
  strict: {kind: mixed, require_idempotency_key: true}
  shop: {kind: cas}
  brief: {kind: cas, idempotency_retention: 2}

# Each method is called with each value of each parameter that it has; the others have their first right one.
arguments:
  urls:
    right: [$url, [$url], !iterator [$url], "${url}/"]
    wrong: [~, "", [], [""], 5, 127.0.0.1, "htp://127.0.0.1", "http://", "http://127.0.0.1:0", "http://127.0.0.1:99999",
            "http://127.0.0.1/?a=b", "http://ada:secret@127.0.0.1"]
  token:
    right: [~, "", "secret\n", !undefined ""]
    wrong: [" ", 5, "secret\nX: y", "Bearer secret", "secret€", !bytes secret]
  namespace:
    right: [social]
    wrong: [~, "", .., 5, !undefined ""]
  key: &key
    right: [k, !hex ff00]
    wrong: [~, "", !hex "", 0, [k], !undefined "", "\ud800"]
  name: *key
  names: &names
    right: [[a], !iterator [a]]
    wrong: [~, ada, {a: 1}, [""], [5], [~]]
  keys: *names
  followers:
    right: [[a], [], !iterator [a, !hex ff]]
    wrong: [~, ada, {a: 1}, [""], [5], !iterator [~], !joined [!each [300, $i], [""]]]
  prefix:
    right: ["", !hex ff]
    wrong: [~, 5, [a]]
  prefix of delete_prefix: *key
  value:
    right: [x, "", !hex ""]
    wrong: [~, 5, {a: 1}, !iterator [x], !undefined "", "\ud800"]
  document:
    right: [{a: ~}]
    wrong: [~, !undefined "", {a: .nan}, {a: !iterator [1]}, {a: !hex 00}]
  content_type:
    right: [~, "", a/b]
    wrong: [5, "a/b\r\nX: y", €, !times [256, a]]
  ttl:
    right: [~, 0.0001, 30, 30s, !undefined ""]
    wrong: [0, -1, .nan, .inf, 1.0e+12, true, "", "30", 0s, 30 sec, 9999d]
  if_match:
    right: ['"tag"', "*"]
    wrong: [~, !undefined "", "", " ", tag, 0, false, "\"a\"\r\nX: y"]
  only_new:
    right: [false, true]
    wrong: [~, !undefined "", "", "false", 2]
  is_exact: &flag
    right: [~, false, true]
    wrong: ["", "false", 2]
  initial: *flag
  all_types: *flag
  kind:
    right: [timeline, set, counter, ledger]
    wrong: [~, "", key, sets]
  read_level:
    right: [~, eventual, "bounded;max-stale=2s"]
    wrong: ["", strnog, 2, bounded, r=2, "strong;else=eventual", "bounded;max-stale=2d"]
  write_level:
    right: [~, session]
    wrong: ["", bounded, w=2]
  fallback:
    right: [~, [], $url, [$url]]
    wrong: ["", 5, [127.0.0.1]]
  cursor:
    right: [~, !joined [!times [32, a], .YQ]]
    wrong: ["", 5, !times [32, a]]
  element:
    right: [a, ..]
    wrong: [~, "", 5, [a]]
  level:
    right: [~, quorum, "quorum; else=eventual; within=50", "eventual;w=2;sloppy=?1"]
    wrong: ["", strnog, 2, [strong], "strong;", "strong;els=eventual", "strong;else=", "strong;all", r=0, r=-1, "r=1;r=2",
            "bounded;max-stale=0", "bounded;max-stale=2d", "strong;else=eventual;within=1m", "strong\r\nX: y"]
  timeout:
    right: [~, .inf, 1.0e+12, !undefined ""]
    wrong: [0, -1, .nan, "", "5", true]
  idempotency_key:
    right: [~, 0, 'a "b" \ c']
    wrong: ["", true, 1.5, ü, "a\nb", !times [256, a], [a]]
  marker:
    right: [paid/1, !hex ff]
    wrong: [~, !undefined "", "", 5, [a]]
  marker_namespace: &needs_marker
    right: [~]
    wrong: [bank]
  marker_terms: *needs_marker
  on_receipt:
    right: [~, !function ""]
    wrong: [true, []]
  by:
    right: [1, 0, -9223372036854775808, "5"]
    wrong: [~, !undefined "", "", 1.5, .nan, 1.0e+18, true, 9223372036854775808, [1]]
  min:
    right: [-.inf, 0]
    wrong: [~, !undefined "", "", 0.5, .inf, false, -9223372036854775809]
  max:
    right: [.inf, 0]
    wrong: [~, !undefined "", -.inf]
  id:
    right: [!times [32, a], !times [64, a]]
    wrong: [~, "", 5, ../x]
  snapshot:
    right: [~, !times [32, a]]
    wrong: ["", 5, yesterday]
  since:
    right: [~, now, AQx3_-]
    wrong: ["", 5, "a&b"]
  snapshot_id:
    right: [!times [32, a]]
    wrong: [~, "", 5, ../x]
  before: &place
    right: [~, !times [64, a]]
    wrong: ["", 0, yesterday]
  after: *place
  before of delete_timeline:
    right: [!times [64, a]]
    wrong: [~, !undefined "", "", yesterday]
  after of keys: &start
    right: [~, "", k, !hex ff00]
    wrong: [0, [k], "\ud800"]
  after of items: *start
  before of keys: *start
  before of items: *start
  order:
    right: [~, key, key-desc]
    wrong: ["", 5, backwards]
  function:
    right: [!function ""]
    wrong: [~, x]
  entry_id: *place
  keep:
    right: [0, 20]
    wrong: [~, !undefined "", -1, 1.5, "", true]
  limit:
    right: [~, 1, 1000000]
    wrong: [0, -1, 1.5, "", true]
  elements:
    right: [[a], !iterator [a]]
    wrong: [~, ada, {a: 1}, [""], [5], [~], [!times [1025, a]], !joined [!each [300, $i], [""]]]
  lines:
    right: [[&line {op: add, ns: bank, key: k, by: 1}], !iterator [*line]]
    wrong: [~, "", *line, [~], [text], [{<<: *line, by: .nan}], [{op: put, ns: bank, key: k, value: !hex 00, base64: AA==}],
            [{<<: *line, by: !undefined ""}], [{<<: *line, min: ~}], [{<<: *line, if-match: !undefined ""}],
            [{op: delete-timeline, ns: social, key: k, before: !undefined ""}]]
  id of transaction: &needs_a_booking
    wrong: [~, !undefined "", "", order-1]
  id of transact:
    wrong: [~, !undefined "", "", order-1]
  ledger:
    right: [~]
    wrong: [[bank, k]]
  marker of transact:
    wrong: [~, !undefined "", paid/1]
  function of transact:
    right: [!reads ""]
    wrong: [~, x]
  attempts:
    right: [~, 1]
    wrong: [0, 1.5]
  old_marker: *needs_a_booking
  after of statement: &time
    right: [~, 2027-01, "2027-01-31T12:00:00.000000Z"]
    wrong: ["", 5, yesterday]
  before of statement: *time
  after of bookings: *time
  before of bookings: *time
  before of trim_ledger:
    right: [2027-01]
    wrong: [~, !undefined "", ""]
  order of statement: &direction
    right: [~, asc, desc]
    wrong: ["", key]
  order of bookings: *direction
  wait:
    right: [~, 0, 0.5]
    wrong: [-1, "5", .nan]
  cursor of process_journal: *key
  handler:
    right: [!function ""]
    wrong: [~, x]
  misspelt:
    wrong: [1, ~]

# Each call is the first of a new client, which also asks for the namespaces and begins its session. After a fault that
# happens once it succeeds. If the cluster is then down for good, what it says is true: the steps "not-applied" or "done"
# check that. What is unknown stays so while the cluster is down, and can be continued afterwards. A call with
# "once" has no Idempotency-Key, so a single lost answer leaves it unknown.
outages:
  of the last request:
    once: [request-lost, answer-lost, half-head, half-body, gateway, mixed-up, contention]
    for good: [outage, request-lost, answer-lost]
  of the others:
    once: [answer-lost]
    for good: [outage]
  of the last request in a browser:
    once: [answer-lost, half-head]
    for good: [answer-lost]
  calls:
    get:
      before: [&old {put: [bank, $k, old]}]
      call: {get: [bank, $k], gives: old}
    put with a condition:
      call: {put: [bank, $k, new], only_new: true, gives: !matches '^"[0-9a-f]{32}"$'}
      not-applied: [&absent {get: [bank, $k], raises: NotFound}]
      done: [{get: [bank, $k], gives: new}]
    put where the last writer wins:
      once: true
      call: {put: [cache, $k, new]}
      not-applied: [{get: [cache, $k], raises: NotFound}]
      done: [{get: [cache, $k], gives: new}]
    delete:
      before: [*old]
      call: {delete: [bank, $k], if_match: "*"}
      not-applied: [{get: [bank, $k], gives: old}]
      done: [*absent]
    update:
      before: [*old]
      call: {update: [bank, $k, !appends [er]], gives: older}
      not-applied: [{get: [bank, $k], gives: old}]
      done: [{get: [bank, $k], gives: older}]
    add:
      call: {add: [bank, $k, 5], gives: 5}
      not-applied: [*absent]
      done: [&five {counter: [bank, $k], gives: 5}]
    add in kind crdt:
      call: {add: [social, $k, 5], gives: ~}
      not-applied: [{counter: [social, $k], gives: 0}]
      done: [{counter: [social, $k], gives: 5}]
    append:
      call: {append: [social, $k, one]}
      not-applied: [{entries: [social, $k], gives: []}]
      done: [{entries: [social, $k], gives: [one]}]
    post:
      call: {post: [social, $k, one, [$k/a]]}
      not-applied: [{entries: [social, $k], gives: []}, {entries: [social, $k/a], gives: []}]
      done: [{entries: [social, $k], gives: [one]}, {entries: [social, $k/a], gives: [one]}]
    delete_timeline:
      once: true
      before: [{append: [social, $k, one]}]
      call: {delete_timeline: [social, $k]}
      not-applied: [{entries: [social, $k], gives: [one]}]
      done: [{entries: [social, $k], gives: []}]
    add_elements:
      once: true
      call: {add_elements: [social, $k, [a]]}
      not-applied: [{elements: [social, $k], gives: []}]
      done: [{elements: [social, $k], gives: [a]}]
    batch:
      call: {batch: [&pay [{op: add, ns: bank, key: $k, by: 5}, {op: add, ns: bank, key: "${k}b", by: -5}]],
             gives: &paid [{document: {value: 5}}, {document: {value: -5}}]}
      not-applied: [*absent]
      done: [*five]
    transaction:
      call: {transaction: [*pay], gives: *paid}
      not-applied: [*absent]
      done: [*five, {counter: [bank, "${k}b"], gives: -5}]

# "in" says where a case is played; without it, in Python and Node.js. With "relay" the client knows only the relay.
# Such a case often begins with a write that does nothing but read the namespaces and begin the session.
cases:
  # Values

  every kind of value:
    in: &all [Python, Node, Browser]
    steps:
    - {put: [default, "$k/%?#+ ü0", !hex ""], content_type: a/b, ttl: 600, as: tag}
    - {get: [default, "$k/%?#+ ü0"], gives: {value: "", etag: $tag, content_type: a/b, ttl: !between [1, 600]}}
    - {put: [default, "$k/%?#+ ü1", !hex 00ff]}
    - {put: [default, "$k/%?#+ ü2", ü]}
    - {get: [default, "$k/%?#+ ü2"], gives: {value: ü, content_type: "text/plain; charset=utf-8", ttl: ~}}
    - {put: [default, &raw !joined [!bytes "$k/%?#+ ü", !hex ff], &large !times [70000, x]]}
    - {keys: [default, *raw], gives: [*raw]}
    - {items: [default, "$k/%?#+ "], gives: [["$k/%?#+ ü0", {etag: $tag, ttl: !between [1, 601]}],
                                             ["$k/%?#+ ü1", !hex 00ff], ["$k/%?#+ ü2", ü], [*raw, *large]]}
    - {delete: [default, *raw], gives: ~}
    - {get: [default, *raw], raises: NotFound, error: {slug: key-not-found, status: 404, receipt: {asked: strong}}}

  receipts and errors lead to the request and its node:
    steps:
    - {put: [bank, $k, "1"], receipt: &traced {request_id: !matches "quorate-[0-9a-f]{16}", waited_for: !matches "node-[123]",
                                               waited: !between [0, 60], timing: !matches "total;dur=.*"}}
    - {get: [bank, $k], gives: {receipt: *traced}}
    - {batch: [[!line {get: [bank, $k]}]], receipt: *traced}
    - {transaction: [[!line {add: [bank, $k, 1]}, !line {add: [bank, $k/2, 1]}]], receipt: *traced}
    - {transaction: [[!line {get: [bank, $k]}]], gives: [{receipt: *traced}]}
    - {add: [bank, $k, -5], min: 0, raises: ConditionFailed, error: {request_id: !matches "quorate-[0-9a-f]{16}", receipt: *traced}}
    - {get: [nowhere, $k], raises: NotApplied, error: {request_id: !matches "quorate-[0-9a-f]{16}"}}

  a value is written back with the time to live that it has:
    steps:
    - {put: [default, $k, one], ttl: ~}
    - {get: [default, $k], gives: {ttl: ~}}
    - {put: [default, $k, two], ttl: none}
    - {get: [default, $k], gives: {value: two, ttl: ~}}
    - {patch: [default, "${k}j", {a: 1}], ttl: 1h, only_new: true}
    - {get: [default, "${k}j"], gives: {ttl: !between [3000, 3600]}}

  conditions and patches:
    steps:
    - {put: [bank, $k, '{"a":1}'], only_new: true, as: old}
    - {patch: [bank, $k, {b: 2}], if_match: $old, as: new}
    - {get: [bank, $k], gives: '{"a":1,"b":2}'}
    - {put: [bank, $k, x], only_new: true, raises: ConditionFailed, error: &stale {outcome: not-applied, etag: $new}}
    - {put: [bank, $k, x], if_match: $old, raises: ConditionFailed, error: *stale}
    - {delete: [bank, $k], if_match: $old, raises: ConditionFailed, error: *stale}
    - {put: [bank, $k, x], if_match: $new, only_new: true, raises: TypeError}
    - {delete: [bank, $k], if_match: $new}

  an update goes on after conflicts:
    in: *all
    steps:
    - {update: [bank, $k, !appends [c, {put: [bank, $k, a]}, {put: [bank, $k, b]}]], gives: bc}
    - {update: [bank, $k, !appends [d, {delete: [bank, $k]}]], gives: d, receipt: {asked: strong}}
    - {threads: 4, steps: [{repeat: 5, steps: [{update: [default, $k, !appends [x]]}]}]}
    - {get: [default, $k], gives: !times [20, x]}
    - {update: [bank, $k, !appends [~]], raises: TypeError}
    - {update: [bank, $k, !appends [e]], idempotency_key: !times [241, k], raises: TypeError}
    - {update: [cache, $k, !appends [e]], raises: NotApplied, error: {slug: kind-mismatch}}
    - {get: [bank, $k], gives: d}

  an update keeps the type and expiry of the value:
    steps:
    - {put: [bank, $k, a], content_type: a/b, ttl: 600}
    - {update: [bank, $k, !appends [b]], gives: &kept {value: ab, content_type: a/b, ttl: !between [400, 601]}}
    - {get: [bank, $k], gives: *kept}
    - {update: [bank, $k, !appends [c]], content_type: a/c, ttl: none}
    - {get: [bank, $k], gives: {value: abc, content_type: a/c, ttl: ~}}

  a server that compresses answers does not spoil ETags:
    in: *all
    relay: true
    steps:
    - {put: [bank, $k, a], as: tag}
    - {relay: [weak-etag]}
    - {put: [bank, $k, b], only_new: true, raises: ConditionFailed, error: {etag: $tag}}
    - &with_changed_etags
      repeat: 1
      steps:
      - {get: [bank, $k], gives: {etag: $tag}}
      - {update: [bank, $k, !appends [b]], gives: ab}
      - {put: [bank, $k, a], as: tag}
      - {items: [bank, $k], gives: [[$k, {etag: $tag}]]}
    - {relay: [longer-etag]}
    - *with_changed_etags
    - {put: [bank, $k, mine], idempotency_key: $k}
    - {put: [bank, $k, a], as: tag}
    - {relay: [no-etag]}
    - {put: [bank, $k, mine], idempotency_key: $k, gives: !unlike [$tag]}
    - {get: [bank, $k], gives: {etag: $tag}}
    - {update: [bank, $k, !appends [b]], gives: ab}

  an update takes effect once:
    relay: true
    steps:
    # The answer to the write that succeeds is lost, and then that to a conflict.
    - {put: [bank, $k, a]}
    - {update: [bank, $k, !appends [c, {put: [bank, $k, b]}, {relay: [answer-lost, ~]}]], gives: bc}
    - {relay: [~, ~, answer-lost, ~]}
    - {update: [bank, $k, !appends [d, {put: [bank, $k, c]}]], gives: cd}
    # Its second turn takes effect unseen, and somebody else writes before it is continued.
    - {update: [bank, $k, !appends [e, {put: [bank, $k, d]}, {relay: [answer-lost, outage]}]], raises: OutcomeUnknown, as: key}
    - {relay: [~]}
    - {update: [bank, $k, !appends [f]], gives: def}
    - {update: [bank, $k, !appends [~]], idempotency_key: $key, gives: def}
    # A second call with the same key overtakes the first.
    - {update: [bank, $k, !appends [g, {update: [bank, $k, !appends [g]], idempotency_key: $k}]], idempotency_key: $k, gives: defg}
    - {delete: [bank, $k]}
    - {update: [bank, $k, !appends [g]], idempotency_key: $k, gives: ~}

  a line is continued with its idempotency key:
    in: *all
    steps:
    - repeat: 2
      steps:
        - batch: [[!line {put: [bank, once$k, x], only_new: true, idempotency_key: $k},
                   !line {add: [bank, sum$k, 5], idempotency_key: $k}]]
          gives: [{status: 204}, {status: 200, document: {value: 5}}]

  keys are paged:
    in: *all
    steps:
    - {batch: [!each [12, !line {put: [bank, $k$i, $i]}]], gives: !each [12, {status: 204}]}
    - {delete: [bank, "${k}00003"]}
    - {keys: [bank, $k], limit: 3, gives: !each [3, $k$i]}
    - {keys: [bank, $k], after: "", limit: 1, gives: ["${k}00000"]}
    - {keys: [bank, $k], after: "${k}00002", limit: 2, gives: ["${k}00004", "${k}00005"]}
    - {items: [bank, $k], after: "${k}00003", limit: 1, gives: [["${k}00004", "00004"]]}
    - {items: [bank, $k], after: "${k}00010", gives: [["${k}00011", "00011"]]}
    - {items: [bank, $k], after: "${k}00011", limit: 5, gives: []}
    - {keys: [bank, $k], order: key-desc, level: strong, limit: 2, gives: ["${k}00011", "${k}00010"], receipt: {level: strong}}
    - {items: [bank, $k], order: key-desc, before: "${k}00005", limit: 2, gives: [["${k}00004", "00004"], ["${k}00002", "00002"]]}
    - {keys: [bank, $k], order: key-desc, before: "${k}00001", gives: ["${k}00000"]}
    - {keys: [bank, $k], order: backwards, raises: TypeError}
    - {keys: [bank, $k], before: "${k}00003", gives: !each [3, $k$i]}
    - {items: [bank, $k], order: key-desc, after: "${k}00010", gives: [["${k}00011", "00011"]]}
    - {keys: [bank, $k], after: "${k}00001", before: "${k}00005", gives: ["${k}00002", "${k}00004"]}
    - {keys: [bank, $k], after: "${k}00001", before: "${k}00005", order: key-desc, gives: ["${k}00004", "${k}00002"]}
    - {keys: [bank, $k], after: "${k}00005", before: "${k}00005", gives: []}

  a listing keeps its order and its end beyond its first page:
    steps:
    - {batch: [!each [1003, !line {put: [bank, $k$i, ""]}]]}
    - {keys: [bank, $k], before: "${k}01002", gives: !each [1002, $k$i]}
    - {keys: [bank, $k], order: key-desc, before: "${k}01002", as: keys}
    - {member: [$keys, 0], gives: "${k}01001"}
    - {member: [$keys, 1001], gives: "${k}00000"}

  lines in the library's spelling:
    in: *all
    steps:
    - {put: [bank, "${k}lock", x], as: lock}
    - {put: [bank, "${k}old", x]}
    - transaction: [[!line {check: [bank, "${k}lock"], if_match: $lock}, !line {delete: [bank, "${k}old"], if_match: "*"},
                     !line {put: [bank, &odd !joined [!bytes $k, !hex ff], !hex 00ff], only_new: true, ttl: 600, content_type: a/b},
                     !line {patch: [bank, "${k}j", {a: ü}]}, !line {add: [bank, $k, 9007199254740993], min: 0},
                     {op: add, ns: bank, key: "${k}b", by: 1}]]
      gives: [~, ~, &etag !matches '^"[0-9a-f]{32}"$', *etag, 9007199254740993, {document: {value: 1}}]
    - transaction: [[!line {get: [bank, *odd]}, !line {get: [bank, "${k}j"]}, !line {get: [bank, "${k}old"]}]]
      gives: [{value: !hex 00ff, etag: *etag, content_type: a/b, ttl: !between [400, 600], receipt: {level: strong}}, '{"a":"ü"}', ~]
    - {transaction: [[!line {add: [bank, "${k}b", 1]}, !line {add: [bank, $k, 1], max: 5}]], raises: ConditionFailed,
       error: {line: 2, failed_line: {op: add, namespace: bank, key: $k}, value: 9007199254740993}}
    - {transaction: [[!line {check: [bank, "${k}lock"], only_new: true}, !line {add: [bank, "${k}b", 1]}]], raises: ConditionFailed,
       error: {failed_line: {key: "${k}lock"}, etag: $lock, value: ~}}
    - {add: [bank, "${k}b", -2], min: 0, raises: ConditionFailed, error: {value: 1}}
    - {transaction: [[{op: put, ns: bank, key: $k, if_match: $lock}, !line {add: [bank, "${k}b", 1]}]], raises: NotApplied,
       error: {failed_line: {key: $k}, detail: !matches if-match}}
    - {transaction: [[!line {check: [bank, $k]}]], raises: TypeError}
    - {transaction: [[!line {put: [bank, $k, 5]}]], raises: TypeError}
    - {transaction: [[!line {put: [bank, "", x]}]], raises: TypeError}
    - {transaction: [[!line {add: [bank, $k, 1], mni: 0}]], raises: TypeError}
    - {counter: [bank, "${k}b"], gives: 1}

  a transaction has one to a hundred lines:
    in: *all
    steps:
    - {transaction: [[!line {add: [bank, "${k}00099", 9007199254740995]}]], gives: [9007199254740995]}
    - {transaction: [!each [100, !line {add: [bank, "$k$i", 2]}]], as: sums}
    - {member: [$sums, 0], gives: 2}
    - {member: [$sums, 99], gives: 9007199254740997}
    - {transaction: [!each [100, !line {add: [bank, "$k$i", 1], max: 5}]], raises: ConditionFailed,
       error: {line: 100, failed_line: {key: "${k}00099"}}}
    - {transaction: [!each [101, !line {add: [bank, "$k$i", 1]}]], raises: NotApplied,
       error: {slug: bad-body, detail: !matches more than 100 lines}}
    - {counter: [bank, "${k}00000"], gives: 2}

  a marker lets a transaction through once:
    relay: true
    steps:
    - {put: [bank, $k, "80"]}
    - {transaction: [&rent [!line {add: [bank, "${k}b", 80]}, !line {add: [bank, $k, -80], min: 0}]], marker: "${k}z", gives: [80, 0]}
    - {transaction: [*rent], marker: "${k}z", gives: []}
    - {transaction: [*rent], marker: "${k}y", raises: ConditionFailed, error: {line: 2, failed_line: {key: $k}}}
    - {transaction: [*rent], marker: "${k}z", idempotency_key: $k, raises: TypeError}
    - {transaction: [[]], marker: "${k}z", raises: TypeError}
    - {relay: [outage]}
    - {transaction: [*rent], marker: "${k}z", raises: OutcomeUnknown, error: {idempotency_key: ~}}
    - {relay: [answer-lost, ~]}
    - {transaction: [[!line {add: [bank, "${k}b", 1]}]], marker: "${k}x", gives: [81]}
    - {keys: [bank, $k], limit: 9, gives: [$k, "${k}b", "${k}x", "${k}z"]}

  a marker stands for one payment:
    in: *all
    steps:
    - {transaction: [&tea [!line {add: [bank, $k, -3]}, !line {add: [bank, "${k}b", 3]}]], marker: "${k}z", gives: [-3, 3]}
    # The order, spelling and conditions may change, and so may all lines that add nothing.
    - {transaction: [[{op: add, ns: bank, key: !bytes "${k}b", by: "3", max: 0}, !line {put: [bank, "${k}t", now]},
                      !line {add: [bank, $k, -3], if_match: "*"}]], marker: "${k}z", gives: []}
    - {transaction: [[!line {add: [bank, $k, -3]}, !line {add: [bank, "${k}c", 3]}]], marker: "${k}z", raises: MarkerConflict,
       error: {slug: marker-conflict, outcome: unknown, detail: !matches different payment, idempotency_key: ~}}
    - {transaction: [&cake [!line {add: [bank, $k, -4]}, !line {add: [bank, "${k}b", 4]}]], marker: "${k}z", raises: MarkerConflict}
    - {put: [bank, "${k}order", '{"item": "tea"}']}
    - {transaction: [*tea], marker: "${k}order", raises: MarkerConflict, error: {detail: !matches no marker}}
    - {transaction: [*tea], marker: "${k}b", raises: TypeError}
    # A digest is compared only with one of its own kind.
    - {put: [bank, "${k}empty", ""]}
    - {transaction: [*tea], marker: "${k}empty", gives: []}
    - {put: [bank, "${k}imported", !joined ["rows ", !times [32, a]]]}
    - {transaction: [*tea], marker: "${k}imported", gives: []}
    - {transaction: [*cake], marker: "${k}z", marker_terms: cake, gives: []}
    - {transaction: [*cake], marker: "${k}y", marker_terms: cake, gives: [-7, 7]}
    - {transaction: [*tea], marker: "${k}y", marker_terms: cake, gives: []}
    - {transaction: [*tea], marker: "${k}y", gives: []}
    - {transaction: [*cake], marker: "${k}y", marker_terms: tea, raises: MarkerConflict}
    - {put: [bank, "${k}booked", !joined ["sums ", !times [32, a]]]}
    - {transaction: [*tea], marker: "${k}booked", raises: MarkerConflict, error: {detail: !matches different payment}}
    - {get_counters: [bank, [$k, "${k}b", "${k}c", "${k}t"]], gives: [-7, 7, 0, 0]}

  a payment without additions needs terms:
    in: *all
    steps:
    - {transaction: [&sold [!line {put: [bank, $k, sold], only_new: true}]], marker: "${k}z", raises: TypeError}
    - {keys: [bank, $k], gives: []}
    - {transaction: [*sold], marker: "${k}z", marker_terms: seat 1}
    - {transaction: [*sold], marker: "${k}z", marker_terms: seat 1, gives: []}
    - {transaction: [[!line {put: [bank, "${k}b", sold]}]], marker: "${k}z", marker_terms: seat 2, raises: MarkerConflict}

  a payment across namespaces has one marker:
    steps:
    - {transaction: [&sale [&debit !line {add: [bank, $k, -5]}, &credit !line {add: [shop, $k, 5]}]], marker: "${k}z", raises: TypeError}
    - {transaction: [*sale], marker: "${k}z", marker_namespace: default, raises: TypeError}
    - {transaction: [*sale], marker: "${k}z", marker_namespace: bank, gives: [-5, 5]}
    - {transaction: [[*credit, *debit]], marker: "${k}z", marker_namespace: bank, gives: []}
    - {transaction: [[*credit, *debit]], marker: "${k}z", marker_namespace: shop, gives: []}
    - {transaction: [[*debit, !line {add: [shop, $k, 6]}]], marker: "${k}z", marker_namespace: shop, raises: MarkerConflict}
    - {get: [shop, "${k}z"], raises: NotFound}
    # Outside the marker's own namespace, only a digest of this very payment proves that it was made.
    - {put: [shop, "${k}old", ""]}
    - {transaction: [*sale], marker: "${k}old", marker_namespace: bank, raises: MarkerConflict,
       error: {outcome: unknown, detail: !matches does not say which payment}}
    - {transaction: [*sale], marker: "${k}old", marker_namespace: shop, gives: []}
    - {transaction: [&note [!line {put: [shop, "${k}n", tea]}]], marker: "${k}t", marker_terms: tea}
    - {transaction: [*sale], marker: "${k}t", marker_namespace: bank, raises: MarkerConflict}
    - {transaction: [*sale], marker: "${k}t", marker_namespace: bank, marker_terms: tea, gives: []}
    - {transaction: [[!line {put: [bank, "${k}n", x]}, !line {put: [shop, "${k}n", x]}]], marker: "${k}t",
       marker_namespace: bank, marker_terms: cake, raises: MarkerConflict}
    # Errors count only the caller's lines.
    - {transaction: [[*debit, !line {add: [shop, $k, 5], max: 0}]], marker: "${k}y", marker_namespace: bank,
       raises: ConditionFailed, error: {line: 2, failed_line: {namespace: shop}}}
    - {transaction: [[*credit, *debit, *debit]], marker: "${k}y", marker_namespace: bank, raises: NotApplied,
       error: {line: 3, detail: !matches ^Lines 2 and 3 }}
    # The payment itself may write the marker's name in another namespace.
    - {transaction: [&order [*debit, *credit, !line {put: [shop, "${k}y", tea]}]], marker: "${k}y", marker_namespace: bank}
    - {transaction: [*order], marker: "${k}y", marker_namespace: bank, gives: []}
    - {counter: [shop, $k], gives: 10}

  rivals that put a marker into different namespaces pay once:
    steps:
    - repeat: 5
      steps:
      - {transaction: [*sale], marker: "${k}z$turn", marker_namespace: bank, begin: rival}
      - {transaction: [[*credit, *debit]], marker: "${k}z$turn", marker_namespace: shop}
      - {end: $rival}
    - {counter: [shop, $k], gives: 25}

  a marker that cannot be read is not called paid:
    relay: true
    steps:
    - {transaction: [*tea], marker: "${k}z"}
    - {relay: [~, outage]}
    - {transaction: [*cake], marker: "${k}z", raises: OutcomeUnknown, error: {idempotency_key: ~}}

  a null never switches a guard off:
    steps:
    - {put: [bank, $k, old]}
    - {transaction: [[{op: put, ns: bank, key: $k, key-base64: ~, value: new, if-match: ~}]], raises: TypeError}
    - {batch: [[{op: add, ns: bank, key: ~, key-base64: bnVsbA==, by: -1, min: ~}]], raises: TypeError}
    - {batch: [[{op: put, ns: bank, key: $k, key-base64: ~, value: new, session-token: ~},
                {op: get, ns: bank, key: $k, key-base64: ~}]],
       gives: [{status: 400}, {value: old}]}

  a changed order says what became of the first:
    steps:
    - {transaction: [*pay], idempotency_key: $k}
    - {transaction: [&more [!line {add: [bank, $k, 6]}, !line {add: [bank, "${k}b", -6]}]], idempotency_key: $k, raises: NotApplied,
       error: {earlier_outcome: applied, detail: !matches took effect, remedy: !matches in addition}}
    - {transaction: [[!line {add: [bank, $k, 1], max: 0}, !line {add: [bank, "${k}b", 1]}]], idempotency_key: "${k}2", raises: ConditionFailed}
    - {transaction: [*more], idempotency_key: "${k}2", raises: NotApplied, error: {earlier_outcome: not-applied}}
    - *five

  what is refused changes nothing:
    steps:
    - {put: [bank, !times [5000, k], x], raises: NotApplied, error: {slug: key-too-long}}
    - {put: [bank, $k, !times [2000000, x]], raises: NotApplied, error: {slug: value-too-large}}
    - {put: [nowhere, $k, x], raises: NotApplied, error: {slug: namespace-not-found}}
    - {get: [bank, $k], level: r=4, raises: NotApplied, error: {slug: bad-consistency}}
    - {put: [bank, $k, x], level: "strong;else=eventual", raises: NotApplied, error: {slug: bad-consistency}}
    - {put: [cache, $k, x], idempotency_key: $k, raises: NotApplied, error: {slug: kind-mismatch}}
    - {transaction: [!iterator [{op: add, ns: bank, key: $k, by: 1}, {op: add, ns: bank, key: $k, by: 2}]], raises: NotApplied, error: {slug: bad-body}}
    - {transaction: [!each [101, {op: add, ns: bank, key: $k$i, by: 1}]], raises: NotApplied, error: {slug: bad-body}}
    - {batch: [[{op: put, ns: bank, key: $k, value: x, ttl: ~}, {op: put, ns: bank, key: $k, value: x, if-match: ""},
                {op: put, ns: bank, key: $k, vaule: x}, {op: put, key: $k}]],
       gives: !each [4, {status: 400, outcome: not-applied}]}
    - {batch: [!joined [!each [300, {op: add, ns: bank, key: $k, by: 1}], [5]]], raises: TypeError}
    - {keys: [bank, $k], gives: []}

  what JavaScript would leave out of a line is an error:
    in: [Node]
    steps:
    - {batch: [[{op: put, ns: bank, key: $k, value: !undefined ""}]], raises: TypeError}
    - {batch: [[{op: add, ns: bank, key: $k, by: 1.0e+18}]], raises: TypeError}

  sums are exact:
    in: *all
    steps:
    - {counter: [bank, $k], gives: 0}
    - {add: [bank, $k, 9007199254740993], gives: 9007199254740993}
    - {add: [bank, $k, 1], max: 5, raises: ConditionFailed}
    - {batch: [[{op: add, ns: bank, key: $k, by: 9007199254740994}]], gives: [{document: {value: 18014398509481987}}]}
    - {batch: [[{op: add, ns: bank, key: $k, by: 1, max: 5}]], gives: [{problem: {value: 18014398509481987}}]}
    - {transaction: [!iterator [{op: add, ns: bank, key: $k, by: 2}, {op: add, ns: bank, key: "${k}b", by: -2}]],
       gives: [{document: {value: 18014398509481989}}, {document: {value: -2}}]}
    - {counter: [bank, $k], gives: 18014398509481989}
    - {add: [social, $k, 4], is_exact: true, gives: ~}
    - {add: [social, $k, 4], is_exact: false, gives: ~}
    - {counter: [social, $k], gives: 8}

  snapshots and checks:
    in: *all
    steps:
    - {put: [bank, $k, *large], as: tag}
    - {add: [social, $k, 1]}
    - {append: [social, $k, *large]}
    - {add_elements: [social, $k, [a]]}
    - {take_snapshot: [], as: then}
    - {transaction: [[{op: check, ns: bank, key: $k, if-match: $tag}, {op: add, ns: bank, key: "${k}b", by: 1}]],
       gives: [{status: 204}, {status: 200}]}
    - {put: [bank, $k, new], if_match: $tag}
    - {add: [social, $k, 1]}
    - {append: [social, $k, two]}
    - {add_elements: [social, $k, [b]]}
    - {get: [bank, $k], snapshot: $then, gives: {etag: $tag}, receipt: {snapshot: $then}}
    - {keys: [bank, $k], snapshot: $then, gives: [$k]}
    - {items: [bank, $k], snapshot: $then, gives: [[$k, *large]]}
    - {counter: [social, $k], snapshot: $then, gives: 1}
    - {get_counters: [social, [$k]], snapshot: $then, gives: [1]}
    - {get_many: [bank, [$k]], snapshot: $then, gives: [{etag: $tag}]}
    - {entries: [social, $k], snapshot: $then, gives: [*large]}
    - {merged_entries: [social, [$k]], snapshot: $then, gives: [[$k, *large]]}
    - {elements: [social, $k], snapshot: $then, gives: [a]}
    - {end_snapshot: [$then]}
    - {get: [bank, $k], snapshot: $then, raises: NotApplied, error: {slug: snapshot-gone}}

  timelines:
    in: *all
    steps:
    - {entries: [social, $k], gives: []}
    - {append: [social, $k, one], as: one, receipt: {asked: strong}}
    - {append: [social, $k, !hex 00ff], content_type: a/b, ttl: 600, level: all, as: two, receipt: {acks: 3}}
    - {append: [social, $k, *large], idempotency_key: $k, as: three}
    - {append: [social, $k, *large], idempotency_key: $k, gives: $three}
    - {entries: [social, $k], receipt: {fell_back: false},
       gives: [{id: $three, value: *large}, {id: $two, value: !hex 00ff, content_type: a/b, ttl: !between [1, 601]},
               {id: $one, value: one, ttl: ~, receipt: {level: quorum}}]}
    - {entries: [social, $k], before: $three, limit: 1, level: all, gives: [{id: $two}], receipt: {level: all}}
    - {delete_entry: [social, $k, $two], level: all, receipt: {level: all}}
    - {delete_entry: [social, $k, $two]}
    - {entries: [social, $k], gives: [{id: $three}, {id: $one}]}
    - {append: [bank, $k, one], raises: NotApplied, error: {slug: kind-mismatch}}

  a post to many timelines:
    in: *all
    steps:
    - {post: [social, $k, hellö, [$k/a, $k/b, $k/a]], ttl: 600, level: all, idempotency_key: $k, as: one, receipt: {acks: 3}}
    - {post: [social, $k, hellö, !iterator [$k/b, $k/c]], ttl: 600, idempotency_key: $k, gives: $one}
    - {post: [social, $k, !hex 00ff, [$k/a]], level: "w=3;dw=3", as: two}
    - {post: [social, $k, !hex 00ff, [$k/c]], entry_id: $two, level: session, gives: $two}
    - {post: [social, $k, !hex 00fe, [$k/b]], entry_id: $two, raises: TypeError}
    - {entries: [social, $k], gives: &posts [{id: $two, value: !hex 00ff},
        &first {id: $one, value: hellö, content_type: text/plain; charset=utf-8, ttl: !between [1, 601]}]}
    - {entries: [social, $k/a], gives: *posts}
    - {entries: [social, $k/b], gives: [*first]}
    - {entries: [social, $k/c], level: session, gives: *posts}
    - {delete_post: [social, $k, $two, [$k/a, $k/b, $k/c]]}
    - {entries: [social, $k], gives: [*first]}
    - {entries: [social, $k/a], gives: [*first]}
    - {post: [social, $k, three, [!times [5000, x], $k/d]], level: "quorum;else=eventual", raises: OutcomeUnknown,
       error: {slug: bad-body, missing: [!times [5000, x]], entry_id: !matches '^[0-9a-f]{64}$'}}
    - {entries: [social, $k/d], level: all, gives: [{value: three}]}
    - {post: [bank, $k, one, [a, b]], raises: NotApplied, error: {slug: kind-mismatch, missing: [a, b], entry_id: ~}}

  a post is edited and deleted everywhere:
    in: *all
    steps:
    - {post: [social, $k, first, [$k, $k/a, !hex ff]], ttl: 600, idempotency_key: $k, as: id}
    - {edit_post: [social, $k, $id, '[2]', [$k/a, !hex ff]], content_type: application/json, level: all}
    - {edit_post: [social, $k, $id, '[2]', [$k/a, !hex ff]], level: all}
    - {post: [social, $k, first, [$k/a, $k/b]], ttl: 600, idempotency_key: $k, level: all, gives: $id}
    - {entries: [social, $k], gives: &edited [{id: $id, value: '[2]', content_type: application/json, ttl: !between [1, 601]}]}
    - {entries: [social, $k/a], gives: *edited}
    - {entries: [social, $k/b], gives: *edited}
    - {entries: [social, !hex ff], gives: *edited}
    - {delete_post: [social, $k, $id, [$k/a, !hex ff]], level: all}
    - {edit_post: [social, $k, $id, third, [$k/a]], raises: NotFound, error: {missing: [$k/a]}}
    - {post: [social, $k, first, [$k/a, $k/b]], entry_id: $id, level: all, gives: $id}
    - {entries: [social, $k/a], gives: []}
    - {entries: [social, $k/b], gives: []}
    - {post: [social, $k/none, first, [$k/a]], entry_id: $id, raises: NotFound}
    - {delete_post: [social, $k, '01000000000000000000000000000001', [$k/a]], raises: NotFound}

  a repeated post leaves the copies of an entry that its author has trimmed:
    in: *all
    steps:
    - {post: [social, $k, old, [$k/a]], idempotency_key: $k, level: all, as: id}
    - {append: [social, $k, new], level: all, as: new}
    - {delete_timeline: [social, $k], before: $new, level: all, gives: 1}
    - {post: [social, $k, old, [$k/a]], idempotency_key: $k, level: all, gives: $id}
    - {post: [social, $k, old, [$k/a]], entry_id: $id, level: all, gives: $id}
    - {entries: [social, $k/a], level: all, gives: [old]}

  many keys and counters:
    in: *all
    steps:
    - {put: [bank, "${k}ü/?", ' [1] '], content_type: application/json, as: tag}
    - {put: [bank, $k, !hex ff00], ttl: 3600}
    - {get_many: [bank, !iterator ["${k}ü/?", "${k}none", $k]], level: all, receipt: {level: all},
       gives: [{etag: $tag, content_type: application/json}, ~, {ttl: !between [3000, 3601]}]}
    - {get_many: [bank, [$k, "${k}ü/?"]], level: session, gives: [!hex ff00, ' [1] ']}
    - {add: [social, $k, -3]}
    - {get_counters: [social, ["${k}none", $k]], gives: [0, -3]}
    - {get_counters: [bank, [$k]], raises: NotApplied, error: {slug: not-a-counter}}
    - {get_counters: [social, []], gives: []}
    - {get_many: [bank, $k], raises: TypeError}
    - {get_many: [bank, !each [1001, x]], raises: NotApplied, error: {slug: bad-body}}

  merged timelines:
    in: *all
    steps:
    - {append: [social, $k, one], as: one}
    - {append: [social, "${k}ü/?", *large], as: two}
    - {append: [social, $k, three], as: three}
    - {merged_entries: [social, !iterator [$k, "${k}ü/?", "${k}none", $k]], level: all, receipt: {level: all},
       gives: [[$k, {id: $three}], ["${k}ü/?", {id: $two, value: *large}], [$k, one]]}
    - {merged_entries: [social, [$k, "${k}ü/?"]], before: $three, limit: 1, gives: [["${k}ü/?", {id: $two}]]}
    - {merged_entries: [social, []], gives: []}
    - {merged_entries: [social, $k], raises: TypeError}
    - {merged_entries: [social, !each [1001, x]], raises: NotApplied, error: {slug: bad-body}}

  sets:
    in: *all
    steps:
    - {elements: [social, $k], gives: []}
    - {add_elements: [social, $k, []]}
    - {add_elements: [social, $k, !iterator [ada, "ü/?", grace]], level: all, receipt: {level: all}}
    - {remove_elements: [social, $k, [grace, nobody]], level: all, receipt: {level: all}}
    - {elements: [social, $k], level: eventual, gives: !unordered [[ada, "ü/?"]], receipt: {level: eventual}}
    - {has_element: [social, $k, "ü/?"], gives: true}
    - {has_element: [social, $k, grace], gives: false}
    - {has_element: [social, $k, ..], gives: false}

  merged pages go on within entries that share an id:
    steps:
    - {append: [social, "${k}a???>>>", one], as: id}
    - {append: [social, "${k}b", one], entry_id: $id}
    - {merged_entries: &both [social, ["${k}a???>>>", "${k}b"]], limit: 1, as: page}
    - {member: [$page, 0, 1, cursor], as: cursor}
    - {merged_entries: *both, cursor: $cursor, gives: [["${k}b", {id: $id}]]}

  only the addition that creates a counter sets its expiry:
    steps:
    - {add: [bank, $k, 1], if_match: "*", raises: ConditionFailed}
    - {add: [bank, $k, 1], ttl: 600, gives: 1}
    - {add: [bank, $k, 1], ttl: 1d, gives: 2}
    - {batch: [[!line {add: [bank, $k, 1], ttl: 1d}, !line {add: [default, $k, 1], ttl: 600}]]}
    - {transaction: [[!line {add: [bank, $k, 1], ttl: 1d}, !line {add: [bank, "${k}b", 1], ttl: 600}]], gives: [4, 1]}
    - {add: [bank, $k, 1], max: 4, ttl: 1d, raises: ConditionFailed, error: &minutes {ttl: !between [400, 601]}}
    - {get: [bank, "${k}b"], gives: *minutes}
    - {get: [default, $k], gives: *minutes}
    - {put: [bank, $k, "0"]}
    - {add: [bank, $k, 1], ttl: 600}
    - {get: [bank, $k], gives: {ttl: ~}}
    - {add: [social, $k, 1], ttl: 600, raises: NotApplied, error: {slug: kind-mismatch}}

  lines that are sent again keep their order:
    relay: true
    steps:
    - {put: [bank, $k, "0"]}
    - &first_fails {relay: [first-line, ~]}
    - {batch: [[!line {put: [bank, $k, "1"]}, !line {put: [bank, !bytes $k, "2"]}]], gives: [{outcome: not-applied}, {status: 204}]}
    - {get: [bank, $k], gives: "2"}
    - *first_fails
    - {batch: [[!line {get: [bank, $k]}, !line {put: [bank, $k, "3"]}]], gives: [{status: 503}, {status: 204}]}
    - *first_fails
    - {batch: [[!line {put: [bank, $k, "4"]}, !line {get: [bank, $k]}, !line {put: [bank, "${k}b", x]}]],
       gives: [{status: 204}, {value: "4"}, {status: 204}]}
    - *first_fails
    - {batch: [[!line {add: [bank, $k, 1]}, !line {add: [bank, $k, 1]}]], gives: !each [2, {status: 200}]}
    - *first_fails
    - {batch: [[{op: append, ns: social, key: $k, value: x}, !line {add: [social, $k, 1]}]], gives: [{status: 201}, {status: 204}]}

  a lost answer does not reorder the lines of a key:
    relay: true
    steps:
    - {put: [bank, $k, "0"]}
    - {relay: [first-line-unseen, ~]}
    - {batch: [[!line {put: [bank, $k, "1"]}, !line {put: [bank, $k, "2"]}, !line {add: [bank, "${k}b", 1]}, !line {add: [bank, "${k}b", 1]}]],
       gives: [{outcome: unknown}, {outcome: unknown}, {status: 200}, {status: 200}]}
    - {get_counters: [bank, [$k, "${k}b"]], gives: [2, 2]}
    - {relay: [delayed, ~]}
    - {batch: [[!line {add: [bank, $k, -3], min: 0}, !line {add: [bank, $k, 1]}]], gives: !each [2, {outcome: unknown}]}
    - {deliver: ~, gives: [200]}
    - {counter: [bank, $k], gives: 3}
    - {relay: [answer-lost, ~]}
    - {batch: [[!line {get: [bank, $k]}, !line {put: [bank, $k, "4"]}]], gives: [{outcome: not-applied}, {outcome: unknown}]}

  a follower tells apart posts with the same idempotency key:
    steps:
    - {follow_timeline: [social, $k], as: follower}
    - {post: [social, "${k}ada", by ada, [$k]], idempotency_key: post-1}
    - {take: [$follower, 1], gives: [by ada]}
    - {post: [social, "${k}bob", by bob, [$k]], idempotency_key: post-1, as: id}
    - {post: [social, "${k}cy", by bob, [$k]], idempotency_key: post-1}
    - {append: [social, $k, last]}
    - {take: [$follower, 3], gives: [by bob, by bob, last]}

  a follower is not told of another attempt of the same append:
    steps:
    - {follow_timeline: [social, "${k}b"], as: follower}
    - {post: [social, "${k}ada", one, ["${k}b"]], idempotency_key: $k, as: first}
    - {take: [$follower, 1], gives: [one]}
    # Both ids have the same second half, like those of two attempts.
    - {delete_entry: [social, "${k}b", $first]}
    - {post: [social, "${k}bob", one, ["${k}b"]], idempotency_key: $k}
    - {append: [social, "${k}b", last]}
    - {take: [$follower, 1], gives: [last]}

  a follower can begin with an absent key:
    steps:
    - {follow: [bank, $k], initial: true, as: follower}
    - {take: [$follower, 1], gives: [~]}
    - {put: [bank, $k, one]}
    - {take: [$follower, 1], gives: [one]}

  deleting and trimming:
    in: *all
    steps:
    - {append: [social, $k, one], as: one}
    - {append: [social, $k, two], as: two}
    - {append: [social, $k, '{"value":3}'], content_type: application/json, as: three}
    - {entries: [social, $k], after: $one, gives: [{id: $three}, two]}
    - {add_elements: [social, $k, [ada, grace]]}
    - {add: [social, $k, 7]}
    - {batch: [[{op: entries, ns: social, key: $k, limit: 1}, {op: elements, ns: social, key: $k}, {op: counter, ns: social, key: $k}]],
       gives: [{document: {value: ~, entries: [{id: $three}]}}, {document: {elements: [ada, grace]}}, {document: {value: 7}}]}
    - {delete_timeline: [social, $k], before: $two, gives: 1}
    - {delete_timeline: [social, $k], before: $two, keep: 1, raises: TypeError}
    - {delete_timeline: [social, $k], keep: 1, level: all, gives: 1, receipt: {level: all}}
    - {append: [social, $k, again], entry_id: $one, gives: $one}
    - {entries: [social, $k], gives: [{id: $three}, {id: $one, value: again}]}
    - {delete_timeline: [social, $k], gives: 2}
    - {delete_set: [social, $k], gives: 2}
    - {elements: [social, $k], gives: []}
    - {delete_counter: [social, $k], gives: 1}
    - {delete_counter: [social, $k], gives: 0}
    - {counter: [social, $k], gives: 0}
    - {put: [bank, "${k}/a", x]}
    - {put: [bank, $k, x]}
    - {delete_prefix: [bank, "${k}/"], gives: 1}
    - {keys: [bank, $k], gives: [$k]}

  more than a page:
    steps:
    - {add_elements: [social, $k, !each [1005, $i]]}
    - {elements: [social, $k], gives: !unordered [!each [1005, $i]]}
    - {remove_elements: [social, $k, !each [1004, $i]]}
    - {elements: [social, $k], gives: ["01004"]}
    - {append: [social, $k, first], as: first}
    - {batch: [!each [1004, {op: append, ns: social, key: $k, value: x}]], gives: !each [1004, {status: 201}]}
    - {entries: [social, $k], gives: !joined [!each [1004, x], [first]]}
    - {entries: [social, $k], limit: 1001, gives: !each [1001, x]}
    - {merged_entries: [social, [$k]], after: $first, gives: !each [1004, [$k, x]]}
    - {follow_timeline: [social, $k], as: follower}
    - {take: [$follower, 1005], gives: !joined [[first], !each [1004, x]]}
    - {append: [social, $k, last]}
    - {take: [$follower, 1], gives: [last]}
    - {delete_timeline: [social, $k], keep: 2, gives: 1004}

  # Levels

  every level and number:
    in: *all
    steps:
    - {put: [default, "${k}1", x], level: eventual, receipt: {level: eventual, w: 1}}
    - {put: [default, "${k}2", x], level: session, receipt: {level: session}}
    - {put: [default, "${k}3", x], level: w=1, receipt: {level: eventual}}
    - {put: [default, "${k}4", x], level: "w=3;dw=1", receipt: {level: eventual, w: 3, dw: 1, acks: 3}}
    - {put: [default, "${k}5", x], level: "w=2;sloppy", receipt: {level: eventual, w: 2, sloppy: false}}
    - {put: [default, "${k}5", x], level: "not-before=2020-01-01T01:00:00+01:00;not-after=2200-01-01T00:00:00Z"}
    - {put: [default, "${k}5", x], level: "quorum;not-after=2020-01-01T00:00:00Z", raises: NotApplied, error: {slug: too-late}}
    - {put: [default, "${k}6", x], level: "w=2;dw=2", receipt: {level: strong, stable: true}}
    - {put: [default, "${k}7", x], level: quorum, receipt: {asked: quorum}}
    - {put: [strict, $k, x], level: session, receipt: {asked: session}}
    - {put: [default, $k, "1"], level: all, receipt: {level: all, n: 3, acks: 3, disk: 3, epoch: 1, fell_back: false,
                                                      replicas: !unordered [[node-1, node-2, node-3]],
                                                      version: !matches '^[0-9a-f]{32}$'}}
    - {get: [default, $k], gives: {receipt: {level: strong, r: 2, w: ~, repaired: false, bound: ~}}}
    - {get: [default, $k], level: eventual, gives: {receipt: {level: eventual}}}
    - {get: [default, $k], level: session, gives: {receipt: {level: session}}}
    - {get: [default, $k], level: "bounded;max-stale=2s", gives: {receipt: {asked: bounded, bound: !between [0, 2]}}}
    - {get: [default, $k], level: "quorum;timeout=30s", gives: {receipt: {level: quorum}}}
    - {get: [default, $k], level: r=3, gives: {receipt: {level: strong, replies: 3}}}
    - {get: [default, $k], level: "strong;else=eventual;within=50s", gives: {receipt: {level: strong}}}
    - {get: [default, $k], level: "strong;else=eventual;within=2s", timeout: 1, raises: TypeError}
    - {add: [default, $k, 1], level: all, gives: 2, receipt: {level: all}}
    - {counter: [default, $k], level: all, gives: 2, receipt: {level: all}}
    - {counter: [default, "${k}none"], gives: 0, receipt: {level: strong}}
    - {add: [social, $k, 1], level: eventual, receipt: {level: eventual}}
    - {patch: [default, "${k}j", {a: 1}], level: all, receipt: {level: all}}
    - {delete: [default, "${k}j"], level: eventual, receipt: {level: eventual}}
    - {keys: [default, $k], level: r=1, receipt: {level: eventual}}
    - {items: [default, "${k}7"], level: all, gives: [["${k}7", {receipt: {level: all}}]]}
    - {batch: [[{op: put, ns: default, key: "${k}8", value: x, w: 1}, {op: get, ns: default, key: $k, r: 1}]],
       gives: [{status: 204}, {status: 200}], receipt: {level: eventual}}
    - {transaction: [*pay], receipt: {level: strong}}

  every fallback while one node is dead and one hangs:
    steps:
    - {put: [default, $k, *large], level: all}
    - {put: [calm, $k, old], level: all}
    - {kill: [node-1]}
    - {pause: [node-2]}
    - {get: [default, $k], level: &else "strong;else=eventual;within=50ms",
       gives: {receipt: &fell {level: eventual, asked: strong, fell_back: true}}}
    - {get: [default, $k], level: "strong;else=session;within=50", receipt: {level: session, fell_back: true}}
    - {get: [default, "${k}none"], level: *else, raises: NotFound, error: {receipt: *fell}}
    - {get: [calm, $k], gives: old, receipt: *fell}
    - {items: [default, $k], level: &page "quorum;else=eventual;within=50ms", gives: [[$k, *large]],
       receipt: &page_fell {level: eventual, asked: quorum}}
    - {put: [default, $k, new], level: *else, receipt: *fell}
    - {delete: [default, $k], level: *else, receipt: *fell}
    - {put: [cache, $k, new], level: *else, receipt: *fell}
    - {put: [calm, $k, new], receipt: *fell}
    - {batch: [[{op: put, ns: default, key: "${k}b", value: x, else: eventual, within: 50},
                {op: put, ns: calm, key: "${k}b", value: x}]], receipt: *fell}
    - {append: [social, $k, one], level: *page, receipt: *page_fell}
    - {entries: [social, $k], level: *page, gives: [one], receipt: *page_fell}
    - {merged_entries: [social, [$k, "${k}b"]], level: *page, gives: [[$k, one]], receipt: *page_fell}
    - {add_elements: [social, $k, [a]], level: *page, receipt: *page_fell}
    - {elements: [social, $k], level: *page, gives: [a], receipt: *page_fell}
    - {kill: [node-2]}
    - {add: [social, $k, 1], level: *page, receipt: *page_fell}
    - {counter: [social, $k], level: *page, gives: 1, receipt: *page_fell}
    - {follow_prefix: [calm, "${k}b"], level: *page, as: follower}
    - {take: [$follower, 1], gives: [["${k}b", {receipt: *page_fell}]]}
    - {get: [default, $k], timeout: 1, raises: NotApplied}

  exact additions go on while a node is dead:
    steps:
    - {stop: [node-1]}
    - {threads: 20, steps: [{add: [social, $k, 1]}]}
    - {batch: [!each [20, {op: add, ns: social, key: $k, by: 1}]], gives: !each [20, {status: 204}]}
    - {counter: [social, $k], gives: 40}

  strong writes after eventual ones:
    # The key no longer knows of earlier writes then, and refuses an Idempotency-Key.
    in: [Python, Node]
    steps:
    - {put: [default, $k, "0"], level: "w=3;dw=1"}
    - {add: [default, $k, 5], gives: 5}
    - {put: [default, "${k}b", "0"], level: "w=3;dw=1"}
    - {batch: [[{op: add, ns: default, key: "${k}b", by: 5}]], gives: [{document: {value: 5}}]}

  a browser adds nothing without a key:
    in: [Browser]
    steps:
    - {put: [default, $k, "0"], level: strong}
    - {put: [default, $k, "0"], level: "w=3;dw=1"}
    - {add: [default, $k, 5], raises: OutcomeUnknown, error: {slug: history-lost}}
    - {batch: [[{op: add, ns: default, key: $k, by: 5}]], gives: [{status: 409}]}
    - {counter: [default, $k], gives: 0}

  # Sessions

  many at once are one session:
    # Only node-3 has the writes. A client that sent no token would be told that there are none.
    steps:
    - {connect: {}, as: other}
    - {stop: [node-1, node-2]}
    - {threads: 80, steps: [{put: [cache, $k$n, $n], level: session}]}
    - {batch: [[{op: put, ns: cache, key: $k, value: x, level: eventual}]], by: $other, gives: [{status: 204}]}
    - {stop: [node-3]}
    - {start: [node-1, node-2]}
    - {get: [cache, "${k}0"], level: quorum, raises: NotFound}
    - {threads: 80, steps: [{get: [cache, $k$n], level: session, timeout: 1, raises: NotApplied}]}
    - {get: [cache, $k], level: session, by: $other, timeout: 1, raises: NotApplied}
    - {start: [node-3]}
    - {threads: 80, steps: [{get: [cache, $k$n], level: session, gives: $n}]}

  a session that mixes levels outlives a node:
    steps:
    - {connect: {}, as: other}
    - {repeat: 3, steps: [{put: [cache, $k$turn, old], level: all, by: $other}]}
    - {put: [cache, $k, x], level: eventual, timeout: 60}
    - {get: [cache, "${k}1"], level: eventual}
    - {batch: [[{op: get, ns: cache, key: "${k}2", r: 1}]], gives: [{value: old}]}
    - {repeat: 8, steps: [{put: [cache, "${k}more$turn", x], level: session}]}
    - {stop: [node-3]}
    - {get: [cache, "${k}0"], level: session, timeout: 2, gives: old}

  eventual writes wait for a quorum only for the sake of a session:
    steps:
    - {session: ~, as: user}
    - {connect: {}, as: other}
    # On the same key, another session's write in the same millisecond could win over "mine".
    - {put: [cache, "${k}user", x], level: eventual, by: $user, receipt: {stable: true}}
    - {put: [cache, $k, mine], level: eventual, receipt: {disk: 1}}
    - {get: [cache, $k], level: session, gives: mine}
    - {put: [cache, $k, x], level: eventual, receipt: {stable: true}}
    # A session that began on one disk now could not list anything until the node is back.
    - {stop: [node-3]}
    - {get: [cache, $k], level: all, by: $other, timeout: 0.5, raises: NotApplied}
    - {append: [social, $k, one], level: eventual, by: $other}
    - {entries: [social, $k], level: session, by: $other, timeout: 5, gives: [one]}

  a session travels in a token that fits a cookie:
    steps:
    - {session: ~, as: user}
    - {stop: [node-1, node-2]}
    - standing: ~
      steps:
      - {pause: [node-3]}
      - {threads: 30, steps: [{put: [cache, $k$n, $n], level: session, by: $user}], begin: writes}
      - {until: quo_http_requests_waiting}
      - {resume: [node-3]}
    - {end: $writes}
    - {member: [$user, token], gives: !matches '^[\w.-]{20,2100}$', as: token}
    - {stop: [node-3]}
    - {start: [node-1, node-2]}
    - {session: $token, as: same}
    - {get: [cache, "${k}0"], level: session, raises: NotFound}
    - {get: [cache, "${k}0"], level: session, by: $same, timeout: 1, raises: NotApplied}
    - {start: [node-3]}
    - {repeat: 30, steps: [{get: [cache, $k$turn], level: session, by: $same, gives: $turn}]}
    - {member: [$same, was_reset], gives: false}

  a bad cookie fails one call, and then begins a new session:
    steps:
    - {session: "a\r\nb: ü", as: user}
    - &refused {put: [cache, $k, y], level: eventual, by: $user, raises: NotApplied, error: {slug: bad-session-token}}
    - {get: [cache, $k], level: all, raises: NotFound}
    - {put: [cache, $k, x], level: session, by: $user}
    - &reset {member: [$user], gives: {was_reset: true, token: !matches ^A}}
    - &forged {session: !times [80, B], as: user}
    - *refused
    - {threads: 4, steps: [{put: [cache, $k$n, x], level: eventual, by: $user}]}
    - *reset
    - *forged
    - {transaction: [*pay], by: $user, raises: NotApplied, error: {slug: bad-session-token}}
    - {transaction: [*pay], by: $user}
    - *reset
    - *forged
    - {batch: [[{op: get, ns: cache, key: $k, level: session}]], by: $user, gives: [{status: 400}]}
    - {batch: [[{op: get, ns: cache, key: $k, level: session}]], by: $user, gives: [{value: x}]}
    - *reset
    - {session: !joined [!times [100, "BBBBBBBBBBBBBBBBBBBBBBBB."], !times [80, C]], as: user}
    - {get: [cache, $k], level: session, by: $user, raises: NotApplied, error: {slug: bad-session-token}}
    - {get: [cache, $k], level: session, by: $user, gives: x}
    - *reset
    - {session: damaged, as: user}
    - {transaction: [*pay], by: $user, raises: NotApplied, error: {slug: bad-session-token}}

  a session knows of its transfers:
    # One replica cannot tell whether it has the transfer, so it must not answer alone.
    steps:
    - {transaction: [[{op: add, ns: bank, key: "${k}a", by: -1}, {op: add, ns: bank, key: "${k}b", by: 1}]]}
    - {get: [bank, "${k}a"], level: session, gives: "-1"}
    - {stop: [node-2, node-3]}
    - {get: [bank, "${k}b"], level: session, timeout: 1, raises: NotApplied}

  a session that the proxies forget ends once:
    steps:
    - {connect: {}, as: other}
    - {put: [cache, $k, x], level: all}
    - {get: [cache, $k], by: $other}
    - {forget_sessions: ~}
    - {get: [cache, $k], level: all, gives: x}
    - {get: [cache, $k], level: "strong;else=session", raises: NotApplied, error: {slug: bad-session-token}}
    - {get: [cache, $k], level: session, gives: x}
    - {batch: [[{op: get, ns: cache, key: $k}]], by: $other, gives: [{value: x}]}
    - {batch: [[{op: get, ns: cache, key: $k, level: session}]], by: $other, gives: [{status: 400}]}
    - {batch: [[{op: get, ns: cache, key: $k, level: session}]], by: $other, gives: [{value: x}]}

  # Processes

  processes that inherit a client get their own answers:
    in: [Python]
    steps:
    - {repeat: 4, steps: [{put: [default, $k$turn, $turn]}]}
    - repeat: 5
      steps:
      - {get: [default, "${k}0"]}
      - {processes: 4, steps: [{repeat: 25, steps: [{get: [default, $k$n], gives: $n}, {add: [bank, $k$n, 1],
                                                                                        is_exact: false}]}]}
    - {repeat: 4, steps: [{counter: [bank, $k$turn], gives: 125}]}

  results and errors come back from a pool:
    in: [Python]
    steps:
    - {put: [bank, $k, x], in: pool, as: tag}
    - {get: [bank, $k], in: pool, gives: {value: x, receipt: {level: strong}}}
    - {put: [bank, $k, y], only_new: true, in: pool, raises: ConditionFailed,
       error: {slug: precondition-failed, etag: $tag, idempotency_key: !matches ., receipt: {asked: strong}}}

  # Outages

  a proxy is killed in the middle of a call:
    steps:
    - repeat: 2
      steps:
      - {counter: [bank, $k]}
      - standing: ~
        steps:
        - {pause: &nodes [node-1, node-2, node-3]}
        - {add: [bank, $k, 1], begin: cas}
        - {until: &waiting quo_http_requests_waiting, as: proxy}
        - {add: [social, $k, 1], begin: crdt}
        - {until: *waiting}
        - {batch: [!joined [!each [30, {op: add, ns: bank, key: $k, by: 1}], [{op: get, ns: bank, key: none}]]], begin: batch,
           gives: !joined [!each [30, {status: 200}], [{status: 404}]]}
        - {until: quo_http_batch_lines_total}
        - {transaction: [[{op: add, ns: bank, key: "${k}a", by: -1}, {op: add, ns: bank, key: "${k}b", by: 1}]],
           gives: !each [2, {outcome: applied}], begin: transfer}
        - {until: *waiting}
        - {kill: [$proxy]}
        - {resume: *nodes}
      - {end: $cas}
      - {end: $crdt}
      - {end: $batch}
      - {end: $transfer}
      - {start: [$proxy]}
    - {counter: [bank, $k], gives: 62}
    - {counter: [social, $k], gives: 2}
    - {transaction: [[{op: get, ns: bank, key: "${k}a"}, {op: get, ns: bank, key: "${k}b"}]],
       gives: [{value: "-2"}, {value: "2"}]}

  a session reads its writes while a proxy dies:
    steps:
    - threads: 3
      begin: work
      steps:
      - repeat: 30
        steps:
        - {put: [cache, $k$n, $turn], level: session}
        - {get: [cache, $k$n], level: session, gives: $turn}
        - {put: [bank, $k$n, $turn]}
        - {get: [bank, $k$n], level: session, gives: $turn}
    - {until: 'quo_requests_total{op="read",level="session".*}', as: proxy}
    - {kill: [$proxy]}
    - {end: $work}

  transfers are whole:
    steps:
    - {repeat: 3, steps: [{put: [bank, $k$turn, "100"]}]}
    - {transaction: [[{op: add, ns: bank, key: "${k}1", by: 101}, {op: add, ns: bank, key: "${k}0", by: -101, min: 0}]],
       raises: ConditionFailed, error: {slug: counter-bound, line: 2}}
    - {repeat: 2, steps: [{transaction: [[{op: add, ns: bank, key: "${k}0", by: -5}, {op: add, ns: bank, key: "${k}1", by: 5}]],
                           idempotency_key: $k}]}
    - {threads: 3, steps: [{repeat: 10, steps: [{transaction: [[{op: add, ns: bank, key: $k$n, by: -1},
                                                             {op: add, ns: bank, key: $k, by: 1}]]}]}]}
    - {items: [bank, $k], gives: [[$k, "30"], ["${k}0", "85"], ["${k}1", "95"], ["${k}2", "90"]]}

  the other proxy is used when one is gone:
    in: *all
    steps:
    - {kill: [proxy-1]}
    - {add: [bank, $k, 1], gives: 1}
    - {start: [proxy-1]}
    - {kill: [proxy-2]}
    - {add: [bank, $k, 1], gives: 2}

  a proxy that hangs is left:
    steps:
    - {counter: [bank, $k]}
    - {pause: [proxy-1]}
    - {add: [bank, $k, 1], timeout: 6, gives: 1}
    - {resume: [proxy-1]}
    - {pause: [proxy-2]}
    - {add: [bank, $k, 1], timeout: 6, gives: 2}

  an answer that stops half-way is asked for again:
    relay: true
    steps:
    - {delete: [bank, $k]}
    - {relay: [silence-in-body, ~]}
    - {add: [bank, $k, 1], timeout: 4, gives: 1}

  nothing happened where no proxy is:
    steps:
    - {put: [bank, $k, x]}
    - {kill: [proxy-1, proxy-2]}
    - {connect: {timeout: 0.5}, as: new}
    - {get: [bank, $k], timeout: 0.5, raises: NotApplied, error: &unreachable {slug: unreachable, status: 0}}
    - {put: [bank, $k, y], timeout: 0.5, raises: NotApplied, error: *unreachable}
    - {put: [bank, $k, y], by: $new, raises: NotApplied, error: *unreachable}
    - {add: [bank, $k, 1], idempotency_key: $k, timeout: 0.5, raises: OutcomeUnknown,
       error: {<<: *unreachable, idempotency_key: $k}}

  a new client is told that no node answers:
    steps:
    - {stop: *nodes}
    - {get: [bank, $k], timeout: 1, raises: NotApplied, error: {slug: quorum-unavailable, remedy: !matches nodes}}

  a session begins without replicas:
    # Else one key that cannot be read would hold up all lines of a new client's batch.
    steps:
    - {pause: *nodes}
    - {batch: [[{op: add, ns: bank, key: $k, by: 1}]], gives: [{status: 200}], begin: batch}
    - {until: quo_http_batch_lines_total}
    - {resume: *nodes}
    - {end: $batch}

  what is unknown can be continued:
    steps:
    - {add: [bank, $k, 1]}
    - {pause: *nodes}
    - {add: [bank, $k, 1], timeout: 1, raises: OutcomeUnknown, error: {outcome: unknown}, as: key}
    - {resume: *nodes}
    - {connect: {}, as: other}
    - {add: [bank, $k, 1], idempotency_key: $key, by: $other, gives: 2}
    - {add: [bank, $k, 2], idempotency_key: $key, raises: NotApplied, error: {slug: idempotency-key-reused}}
    - {counter: [bank, $k], gives: 2}

  a refusal of the token says nothing of an earlier call:
    relay: true
    steps:
    - {relay: [forbidden]}
    - {add: [bank, $k, 1], raises: NotApplied}
    - {add: [bank, $k, 1], idempotency_key: $k, raises: OutcomeUnknown, error: {slug: forbidden}}

  a line that is refused after a lost answer stays unknown:
    relay: true
    steps:
    - {delete: [bank, $k]}
    - {relay: [answer-lost, ~]}
    - {stop: [node-1, node-2]}
    - {batch: [[{op: add, ns: bank, key: $k, by: 1}, {op: get, ns: bank, key: $k}]], timeout: 1,
       gives: [{outcome: unknown, idempotency-key: !matches .}, {status: !between [503, 504]}]}

  blind writes are looked up:
    # Some replica has the value when the time of the first attempt is over.
    steps:
    - {put: [cache, $k, before]}
    - standing: ~
      steps:
      - {pause: [node-2, node-3]}
      - {put: [cache, $k, after], level: "eventual;w=2;dw=1;timeout=500ms", as: tag, begin: put}
      - {until: *waiting}
    - {until: 'quo_http_responses_total{code="504"}'}
    - {resume: [node-2, node-3]}
    - {end: $put}
    - {get: [cache, $k], gives: {value: after, etag: $tag}}

  a write without a key is not sent twice:
    relay: true
    steps:
    - {delete: [social, $k]}
    - {relay: [answer-lost, ~]}
    - {add: [social, $k, 5], is_exact: false, raises: OutcomeUnknown}
    - {relay: [answer-lost, ~]}
    - {batch: [[{op: add, ns: social, key: $k, by: 1, else: eventual}, {op: add, ns: social, key: $k, by: 1}]],
       gives: [{outcome: unknown}, {outcome: applied}]}
    - {counter: [social, $k], gives: 7}
    - {put: [cache, $k, x]}
    - {relay: [answer-lost, ~]}
    - {append: [social, $k, one], level: *page, raises: OutcomeUnknown}
    # If the append has fallen back, only one disk may have it yet.
    - {entries: [social, $k], level: all, gives: [one]}

  a write that could land late is not sent again:
    relay: true
    steps:
    - {append: [social, $k, one], as: id}
    - {put: [cache, $k, one]}
    - &delayed {relay: [delayed, ~]}
    - {put: [cache, $k, two], level: quorum, raises: OutcomeUnknown, error: {idempotency_key: ~}}
    - *delayed
    - {delete: [cache, $k], level: strong, raises: OutcomeUnknown}
    - *delayed
    - {put: [default, $k, two], level: "all;else=quorum", raises: OutcomeUnknown}
    - *delayed
    - {delete_prefix: [bank, $k], raises: OutcomeUnknown}
    - *delayed
    - {remove_elements: [social, $k, [a]], level: quorum, raises: OutcomeUnknown}
    - *delayed
    - {append: [social, $k, edited], entry_id: $id, level: quorum, raises: OutcomeUnknown}
    - *delayed
    - {batch: [[{op: put, ns: cache, key: $k, value: x, level: quorum}, {op: delete-set, ns: social, key: $k, level: eventual},
                {op: put, ns: cache, key: "${k}b", value: x, level: eventual}, {op: put, ns: bank, key: $k, value: x}]],
       gives: [{outcome: unknown}, {outcome: unknown}, {status: 204}, {status: 204}]}
    - {get: [cache, $k], level: all, gives: one}

  keyed writes and weak ones are sent again:
    relay: true
    steps:
    - {put: [bank, $k, one]}
    - *delayed
    - {put: [bank, $k, two]}
    - {put: [bank, $k, three]}
    - {deliver: ~, gives: [204]}
    - {get: [bank, $k], gives: three}
    - *delayed
    - {put: [cache, $k, x], level: eventual}
    - *delayed
    - {put: [cache, $k, x], level: "w=2;dw=1"}
    - *delayed
    - {put: [calm, $k, x]}
    - *delayed
    - {add_elements: [social, $k, [a]], level: eventual}
    - {relay: [contention, ~]}
    - {put: [cache, $k, x], level: quorum}

  a key of the library is continued only while it is remembered:
    in: *all
    relay: true
    steps:
    - {put: [bank, "${k}u", a]}
    - &lost_for_good {relay: [answer-lost, outage]}
    - {add: [bank, $k, 5], raises: OutcomeUnknown, as: addition}
    - *lost_for_good
    - {transaction: [&tip [!line {add: [bank, "${k}t", 1]}, !line {add: [shop, "${k}t", 1]}]], raises: OutcomeUnknown, as: transaction}
    - {relay: [~, answer-lost, outage]}
    - {update: [bank, "${k}u", !appends [b]], raises: OutcomeUnknown, as: update}
    - *lost_for_good
    - {batch: [[!line {add: [bank, "${k}l", 1]}]], as: answers}
    - {member: [$answers, 0, idempotency-key], as: line}
    - {relay: [~]}
    - {age: 450}
    - {add: [bank, $k, 5], idempotency_key: $addition, gives: 5}
    - {update: [bank, "${k}u", !appends [b]], idempotency_key: $update, gives: ab}
    - {batch: [[!line {add: [bank, "${k}l", 1], idempotency_key: $line}]], gives: [{document: {value: 1}}]}
    - {add: [shop, $k, 5], idempotency_key: $addition, raises: OutcomeUnknown, error: &forgotten {slug: history-lost}}
    - {age: 150}
    - {add: [bank, $k, 5], idempotency_key: $addition, raises: OutcomeUnknown, error: {<<: *forgotten, idempotency_key: $addition}}
    - {update: [bank, "${k}u", !appends [b]], idempotency_key: $update, raises: OutcomeUnknown, error: *forgotten}
    - {batch: [[!line {add: [bank, "${k}l", 1], idempotency_key: $line}, !line {add: [bank, "${k}m", 1]}]],
       gives: [{outcome: unknown, problem: {type: /problems/history-lost}, idempotency-key: $line}, {status: 200}]}
    - {transaction: [*tip], idempotency_key: $transaction, gives: [1, 1]}
    - {age: 86400}
    - {transaction: [*tip], idempotency_key: $transaction, raises: OutcomeUnknown, error: *forgotten}
    # A new key can be continued, however far this machine's clock is behind.
    - *lost_for_good
    - {add: [bank, $k, 5], raises: OutcomeUnknown, as: addition}
    - {relay: [~]}
    - {add: [bank, $k, 5], idempotency_key: $addition, gives: 10}

  a read of the namespaces that is stuck stops no other call:
    in: [Node]
    relay: true
    steps:
    - {signal: ~, as: signal}
    - {relay: [silence, ~]}
    - {add: [bank, $k, 1], timeout: 600, cancel: $signal, raises: Cancelled, begin: stuck}
    - {sent: 1}
    - {add: [bank, $k, 2], timeout: 10, gives: 2}
    - {close: $signal}
    - {end: $stuck}

  a call gives up once its key may be forgotten:
    relay: true
    steps:
    - {add: [brief, $k, 1], gives: 1}
    - {relay: [answer-lost, busy, busy, ~]}
    - {add: [brief, $k, 1], raises: OutcomeUnknown}
    - {relay: [~]}
    - {counter: [brief, $k], gives: 2}

  an addition that the browser sends again counts once:
    in: [Browser]
    relay: true
    steps:
    - {delete: [bank, $k]}
    - {relay: [answer-lost, ~]}
    - {add: [bank, $k, 5], is_exact: false, gives: 5}
    - {relay: [answer-lost, ~]}
    - {add: [social, $k, 5], is_exact: false}
    - {counter: [social, $k], gives: 5}

  a browser adds more than a counter remembers:
    in: [Browser]
    steps:
    - {batch: [!each [900, {op: add, ns: social, key: $k, by: 0}]]}
    - {add: [social, $k, 5], is_exact: false}
    - {counter: [social, $k], gives: 5}

  a set that is changed in part is not said to be unchanged:
    relay: true
    steps:
    - {delete: [social, $k]}
    - {relay: [~, outage]}
    - {add_elements: [social, $k, !each [300, $i]], raises: OutcomeUnknown, error: {detail: !matches first 256}}

  no attempt begins when the time is nearly over:
    # It would run out of time, and then nobody knew any more that nothing has happened.
    relay: true
    steps:
    - {relay: [busy]}
    - {get: [bank, $k], timeout: 1.1, raises: NotApplied}
    - {sent: 1, gives: [!matches GET]}

  answers of other servers are no success:
    in: *all
    relay: true
    steps:
    - {relay: [page-200]}
    - {get: [bank, $k], raises: NotApplied, error: &foreign {slug: http-error}}
    - {put: [bank, $k, x], raises: NotApplied, error: *foreign}
    - {relay: [~, page-200]}
    - {add: [bank, $k, 1], raises: OutcomeUnknown, error: *foreign}
    - {relay: [page-301]}
    - {add: [bank, $k, 1], raises: NotApplied, error: *foreign}
    - {relay: [page-404]}
    - {get: [bank, $k], raises: NotApplied, error: *foreign}
    - {relay: [foreign-problem]}
    - {add: [bank, $k, 1], raises: NotApplied, error: *foreign}

  # Following, and cancelling

  followers go on through restarts:
    steps:
    - {batch: [!each [1005, {op: put, ns: cache, key: $k$i, value: "0"}]]}
    - {append: [social, $k, skipped], as: skipped}
    - {append: [social, $k, one]}
    - {put: [bank, $k, one]}
    - {keys: [cache, $k], after: $k, limit: 1002, gives: !each [1002, $k$i]}
    - {follow: [bank, $k], as: value}
    - {follow_prefix: [cache, $k], as: prefix}
    - {follow_timeline: [social, $k], after: $skipped, as: timeline}
    - {take: [$value, 1], gives: [{value: one, receipt: {level: strong}}]}
    - {take: [$prefix, 1005], gives: !each [1005, [$k$i, "0"]]}
    - {take: [$timeline, 1], gives: [one]}
    - {take: [$value, 1], gives: [two], begin: a}
    - {take: [$prefix, 1], gives: [["${k}00001", *large]], begin: b}
    - {take: [$timeline, 2], gives: [two, *large], begin: c}
    - {kill: [proxy-1]}
    - {stop: [proxy-2]}
    - {start: [proxy-1, proxy-2]}
    - {put: [bank, $k, two]}
    - {put: [cache, "${k}00001", *large]}
    - {append: [social, $k, two]}
    - {append: [social, $k, *large]}
    - {end: $a}
    - {end: $b}
    - {end: $c}
    - {delete: [bank, $k]}
    - {take: [$value, 1], gives: [~]}
    - {delete: [cache, "${k}01004"]}
    - {take: [$prefix, 1], gives: [["${k}01004", ~]]}

  changes are followed from a saved position:
    steps:
    - {batch: [!each [1005, {op: put, ns: social, key: $k$i, value: "0", level: all}]]}
    - {append: [social, $k/t, one], level: all, as: one}
    - {add_elements: [social, $k/s, [a/b, ..]], level: all}
    - {add: [social, $k/c, 9007199254740993], level: all}
    - {see_list_ends: ~}
    - {follow_changes: [social, $k], as: follower}
    - {catch_up: $follower, gives: {count: 1009, last: [
        [key, "${k}01001", "", "0"], [key, "${k}01002", "", "0"], [key, "${k}01003", "", "0"], [key, "${k}01004", "", "0"],
        [set, $k/s, .., ..], [set, $k/s, a/b, a/b], [timeline, $k/t, $one, {id: $one, value: one}]]}}
    - {close: $follower}
    - {put: [social, "${k}00001", *large], level: all}
    - {delete: [social, "${k}00002"], level: all}
    - {put: [social, "other$k", x]}
    - {delete_entry: [social, $k/t, $one], level: all}
    - {append: [social, $k/u, *large], level: all, as: two}
    - {remove_elements: [social, $k/s, [a/b]], level: all}
    - {add_elements: [social, $k/s, [..]], level: all}
    - {add: [social, $k/c, 2], level: all}
    - {kill: [proxy-1, node-1]}
    - {follow_changes: [social, $k], since: $position, as: follower}
    - {catch_up_again: $follower, gives: {count: 7, last: [
        [counter, $k/c, "", 9007199254740995], [key, "${k}00001", "", *large], [key, "${k}00002", "", ~],
        [set, $k/s, .., ..], [set, $k/s, a/b, ~], [timeline, $k/t, $one, ~], [timeline, $k/u, $two, *large]]}}

  a position that is too old is an error of its own:
    steps:
    - {follow_changes: [bank, $k], since: now, as: follower}
    - {catch_up: $follower, gives: {count: 0}}
    - {take: [$follower, 1], gives: [{changes: [{kind: key, name: $k, value: one}]}], begin: waiting}
    - {until: quo_http_requests_waiting}
    - {put: [bank, $k, one]}
    - {end: $waiting}
    - {lose_positions: ~}
    - {follow_changes: [bank, $k], since: $position, as: follower}
    - {catch_up: $follower, raises: PositionTooOld, error: {status: 410}}
    - {follow_changes: [bank, $k], as: follower}
    - {catch_up: $follower, gives: {last: [[key, $k, "", one]]}}

  a position of another namespace is too old as well:
    steps:
    - {follow_changes: [bank, $k], since: now, as: follower}
    - {catch_up: $follower, gives: {count: 0}}
    - {follow_changes: [default, $k], since: $position, as: follower}
    - {catch_up: $follower, raises: PositionTooOld, error: {slug: bad-position}}

  a follower waits until the disks have room:
    relay: true
    steps:
    - {put: [bank, $k, one]}
    - {relay: [full, full, ~]}
    - {follow_changes: [bank, $k], as: follower}
    - {catch_up: $follower, gives: {last: [[key, $k, "", one]]}}

  names that are only dots are followed:
    steps:
    - {follow_changes: [social, .], since: now, as: follower}
    - {catch_up: $follower, gives: {count: 0}}
    - {batch: [[{op: put, ns: social, key: ., value: *large, level: all},
                {op: append, ns: social, key: ., value: *large, level: all},
                {op: add-elements, ns: social, key: .., elements: [a], level: all},
                {op: add, ns: social, key: .., by: 9007199254740993, level: all}]]}
    - {follow_changes: [social, .], since: $position, as: follower}
    - {catch_up: $follower, gives: &dots {last: [[counter, .., "", 9007199254740993], [key, ., "", *large],
                                                 [set, .., a, a], [timeline, ., !matches "[0-9a-f]+", *large]]}}
    - {follow_changes: [social, .], as: follower}
    - {catch_up: $follower, gives: *dots}

  a batch sends text in any script as it is:
    steps:
    - {batch: [[{op: put, ns: bank, key: $k, value: !times [400000, я]}]], gives: [{status: 204}]}

  an entry that arrives late is followed too:
    # Only node-3 has the older entry, and is away until the newer one was yielded.
    steps:
    - {stop: [node-1, node-2]}
    - {append: [social, $k, older], level: eventual}
    - {stop: [node-3]}
    - {start: [node-1, node-2]}
    - {append: [social, $k, newer]}
    - {follow_timeline: [social, $k], as: follower}
    - {take: [$follower, 1], gives: [newer]}
    - {start: [node-3]}
    - {stop: [node-1]}
    - {take: [$follower, 1], gives: [older]}

  followers that wait are cancelled:
    in: *all
    relay: true
    steps:
    - {follow: [bank, $k], as: value}
    - {follow_prefix: [bank, $k], as: prefix}
    - {follow_timeline: [social, $k], as: timeline}
    - {take: [$value, 1], gives: [], begin: a}
    - {take: [$prefix, 1], gives: [], begin: b}
    - {sent: 3}
    - {relay: [outage]}
    - {take: [$timeline, 1], gives: [], begin: c}
    - {sent: 1}
    - {close: $value}
    - {close: $prefix}
    - {close: $timeline}
    - {end: $a}
    - {end: $b}
    - {end: $c}

  a write that is cancelled can be continued:
    in: [Node, Browser]
    relay: true
    steps:
    - {delete: [bank, $k]}
    - {signal: ~, as: signal}
    - {relay: [silence, ~]}
    - {add: [bank, $k, 5], cancel: $signal, raises: OutcomeUnknown, error: {slug: cancelled}, as: key, begin: add}
    - {sent: 1}
    - {close: $signal}
    - {end: $add}
    - {add: [bank, $k, 5], idempotency_key: $key, gives: 5}
    - {add: [bank, $k, 5], cancel: $signal, raises: Cancelled}
    - {get: [bank, $k], cancel: $signal, raises: Cancelled}
    - *five
