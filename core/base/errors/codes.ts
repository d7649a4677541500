/** `page` is a file in docs/. */
type Entry = { what: string; remedy: string; page?: string };

/** All error codes. They appear in logs and dead letters and are part of the public contract, so never rename one. */
export const ERROR_CODES = {
  // configuration and the command line
  CONFIG_INVALID: { what: 'The configuration is invalid.', remedy: 'Fix each listed key.' },
  CONFIG_UNREADABLE: {
    what: 'The configuration file cannot be read.',
    remedy: "Check the file's path and permissions.",
  },
  NESTING_TOO_DEEP: {
    what: 'A JSON value has too many levels of objects and arrays.',
    remedy: 'Flatten the value.',
    page: 'reference/limits.md',
  },
  FILE_INVALID: {
    what: 'A data file is malformed, ambiguous or too large.',
    remedy: 'See docs/import.md for formats and options.',
  },
  USAGE: { what: 'The command-line arguments are invalid.', remedy: 'Run the command with --help.' },
  NOT_FOUND: { what: 'The site has nothing of this name.', remedy: 'Check the name.' },
  REQUEST_INVALID: {
    what: 'The request is malformed or too large.',
    remedy: 'Correct the value that the message names. docs/reference/http-api.md lists the keys of each request.',
  },
  UNREACHABLE: {
    what: 'The connection failed or was closed.',
    remedy:
      'Check the address, and run this in the folder where the site was started, or give --data. Start the demo with `lattice up`, or a site with `lattice serve`; reach a remote one with `lattice login`.',
  },
  PORT_TAKEN: {
    what: 'A required port is already in use.',
    remedy:
      'Stop the program that uses it, such as Mosquitto or Lattice in another folder, or choose other ports with --port-base N.',
  },
  PORT_UNUSABLE: {
    what: 'The operating system refused to bind a required port.',
    remedy: 'Choose other ports with --port-base N; ports below 1024 need privileges.',
  },
  DATA_UNUSABLE: {
    what: 'The data folder cannot be read or written.',
    remedy: 'Check its permissions and disk, or choose another folder with --data DIR.',
  },
  DATA_LOCKED: {
    what: 'Another Lattice process has locked this data folder.',
    remedy: 'Stop it, or choose another folder with --data DIR.',
  },
  TRIAL_COPY: {
    what: 'This site is a trial copy, which affects nothing outside its data folder.',
    remedy: 'For a real site, restore the backup into an empty folder without --trial.',
  },
  REFUSED_FOR_SAFETY: {
    what: 'A safety check blocked the operation.',
    remedy: 'Fix the cause, or use the override option if the message names one.',
  },
  DEMO_FAULT_REFUSED: {
    what: 'The demo cannot cause this fault now.',
    remedy: 'Faults run one at a time, on a healthy demo with at least the default parts.',
  },

  // flashing
  IMAGE_UNUSABLE: {
    what: 'The file is not a supported Raspberry Pi image.',
    remedy: 'Use a complete Raspberry Pi OS image (.img, .img.xz or .zip).',
  },
  FLASH_UNFINISHED: {
    what: 'Flashing this card was interrupted.',
    remedy: 'Run the same `lattice flash` command again; the card will not boot until it succeeds.',
  },
  FLASH_DIFFERS: {
    what: "Verification failed: the card's contents differ from the data written.",
    remedy: 'Try another card reader, then another card; this one may be worn or counterfeit.',
  },
  RUNTIME_UNAVAILABLE: {
    what: 'The Node.js runtime for the device could not be downloaded or verified.',
    remedy: 'Retry with internet access (the download is cached), or pass --node-binary FILE.',
  },

  INTERNAL: { what: 'An internal error occurred.', remedy: 'Report it as a bug, with the surrounding log lines.' },

  // write-ahead log and disk
  DISK_FULL: {
    what: 'The disk is full; writes are not acknowledged.',
    remedy: 'Free disk space; writes resume automatically.',
  },
  DISK_FAILED: {
    what: 'A disk write or fsync failed.',
    remedy: 'Check the disk; data that could not be synced was not acknowledged.',
  },
  LOG_CLOSED: {
    what: 'The write-ahead log was used after it was closed.',
    remedy: 'Unless the process was shutting down, report it as a bug, with the surrounding log lines.',
  },
  LOG_RECORD_TOO_LARGE: {
    what: 'A record exceeds the size limit of the write-ahead log.',
    remedy: 'Send smaller messages, or raise the configured limit.',
  },
  LOG_FULL: {
    what: 'The write-ahead log is full and rejects new records.',
    remedy: "Wait for the disk and the log's consumers to catch up, or raise its size limit.",
  },

  FORMAT_UNSUPPORTED: {
    what: 'A data file has a format version or record kind that this version cannot read.',
    remedy:
      'The file was left unchanged. Run the version of Lattice that wrote it or a later one, or restore a backup.',
    page: 'compatibility.md',
  },
  ENCRYPTION_KEY_MISSING: {
    what: 'The encryption key was not given, or its file cannot be read.',
    remedy:
      'Nothing was changed. Name the key file with --encryption-key-file, `encryptionKeyFile` or LATTICE_ENCRYPTION_KEY_FILE, as a user who may read it. Restore a download from the console with --recovery-key.',
    page: 'encryption.md',
  },
  ENCRYPTION_KEY_WRONG: {
    what: 'The file is not a key, or not the key that the data was encrypted with.',
    remedy: 'Nothing was changed. Use the original key file.',
    page: 'encryption.md',
  },
  RECORD_UNREADABLE: {
    what: 'A saved rule, label or other record is damaged.',
    remedy: 'Set the record again, or restore a backup.',
  },
  DATA_DAMAGED: {
    what: 'A file is truncated or corrupt, and no intact copy of it was found.',
    remedy: 'Check the disk, and restore the file from a copy or the site from a backup.',
  },
  JOURNAL_DAMAGED: {
    what: "The broker's journal or checkpoint is corrupt; the listed records are lost.",
    remedy:
      'Check the disk. The broker continues with the intact records; sessions and retained messages may be incomplete.',
  },
  PROGRESS_DAMAGED: {
    what: "The gateway's checkpoint file and its mirror are corrupt.",
    remedy: 'Check the disk. The gateway recovers from its buffer; earlier delivery counts are lost.',
  },

  BUFFER_DAMAGED: {
    what: "Corrupt records in the gateway's buffer were skipped.",
    remedy: 'Check the disk; `lattice status` shows how many readings were lost.',
  },
  BUFFER_BOUND: {
    what: 'The buffer reached its size or age limit (buffer.atBound, buffer.ageMsMax); readings were dropped and recorded as gaps.',
    remedy: 'Bring the store back online, or raise buffer.bytesMax or buffer.ageMsMax.',
  },
  FEED_BACKLOG: {
    what: "Messages have waited in a broker's journal for over 10 s. They are safe, but their alerts are delayed.",
    remedy:
      'Check that the gateways run and have disk space, and slow down the busiest device. It clears once they have caught up.',
  },
  FEED_MESSAGES_LOST: {
    what: "Messages left a broker's journal, at its disk limit or through corruption, before a gateway read them.",
    remedy: "Keep the gateways running or raise the journal's limit, then acknowledge the gap.",
  },
  FEED_JOURNAL_LOST: {
    what: "A broker's journal was lost or replaced. How many unread readings it held is unknown.",
    remedy: "Check the broker's disk, then acknowledge the gap.",
  },
  BUFFER_UNREADABLE: {
    what: 'The buffer contains a record that this version of Lattice cannot decode.',
    remedy: 'Find it in the dead letters; another version may have written it.',
  },

  // broker
  AUTH_REQUIRED: { what: 'The client sent no username or password.', remedy: 'Connect with a username and password.' },
  AUTH_FAILED: {
    what: 'The username or password is incorrect.',
    remedy:
      "Check the credentials; the operator's are printed when the site starts. If they are lost, run `lattice user passwd operator` on a node.",
  },
  SSO_FAILED: {
    what: 'The sign-on provider failed, or the person has no access.',
    remedy: 'Compare `lattice sso show` with the client and the groups at the provider.',
  },
  AUTH_THROTTLED: {
    what: 'Logins from this address are rate-limited after repeated failures.',
    remedy: 'Wait up to 30 seconds, then retry with the correct password.',
  },
  ACCOUNT_EXISTS: {
    what: 'A device or user already has this name.',
    remedy: 'Choose another name, or set a new password with `lattice device rotate` or `lattice user passwd`.',
  },
  ACCOUNT_NOT_FOUND: {
    what: 'No device or user has this name.',
    remedy: 'See `lattice device list` and `lattice user list`.',
  },
  TOPIC_FORBIDDEN: {
    what: "The account's ACL does not allow this topic.",
    remedy: 'Grant the topic with `lattice device acl` or `lattice user acl`.',
  },
  TRACE_LIMIT: {
    what: 'Too many traces are running.',
    remedy: 'End another `lattice trace`. One that was killed expires within 15 seconds.',
  },
  PUBLISH_REFUSED: {
    what: 'The broker rejected the message.',
    remedy: "Check the broker's log for an ACL denial, an oversized message or a full disk.",
  },
  PACKET_MALFORMED: {
    what: 'The client sent a packet that violates the MQTT specification.',
    remedy: 'Fix the client; the message names the violation.',
  },
  PACKET_TOO_LARGE: {
    what: "The packet exceeds the broker's size limit.",
    remedy: 'Send smaller packets, or raise limits.packetBytesMax, up to 2 MiB.',
  },
  PROTOCOL_UNSUPPORTED: {
    what: "The broker does not support the client's MQTT version.",
    remedy: 'Use MQTT 5, 3.1.1 or 3.1.',
  },
  CONNECT_TIMEOUT: {
    what: 'A client opened a connection but did not send CONNECT in time.',
    remedy: 'Send CONNECT as soon as the connection is open.',
  },
  CONNECTIONS_EXHAUSTED: {
    what: 'The broker or console reached its connection limit.',
    remedy:
      'Close unused connections. For a broker, raise limits.connectionsMax and the open file limit, or add a broker.',
  },
  CLIENT_ID_TAKEN: {
    what: 'The client id is too long.',
    remedy: 'Use a client id of at most 1,024 bytes.',
  },
  SESSION_TAKEN_OVER: {
    what: 'The same client id connected to another broker, so this connection was closed.',
    remedy: 'No action is needed if the client moved. If two clients share the id, give each its own.',
  },
  SUBSCRIPTIONS_EXHAUSTED: {
    what: 'The client has reached its limit of topic filters.',
    remedy: 'Use wildcards, or raise limits.subscriptionsPerClientMax.',
  },
  RECEIVE_MAXIMUM_EXCEEDED: {
    what: 'The client has too many incomplete QoS 2 publishes and was disconnected.',
    remedy: 'Publish fewer messages at a time, or raise limits.inflightInboundMax or limits.receiveMaximum.',
  },
  SESSIONS_EXHAUSTED: {
    what: 'The broker or the account has reached its limit of persistent sessions, and the account has no offline one to evict.',
    remedy:
      'Use a fixed client id or a clean session, or raise limits.sessionsMax, sessionsPerAccountMax or sessionsPerMachineMax.',
  },
  BROKER_CUT_OFF: {
    what: 'With `--ack replicated`, the broker has no second copy for its messages, so it refuses devices and writes.',
    remedy:
      'Use another node, and check the links with `lattice status`. If the other nodes are gone for good, remove them or start this one with `--ack local`.',
  },
  BROKER_DRAINING: {
    what: 'The broker is draining and refuses new connections.',
    remedy: 'Connect to another broker of the site, or run `lattice drain BROKER --undo`.',
  },
  CLIENT_MOVED: {
    what: 'A client switched brokers because its broker is draining or its preferred broker is back online.',
    remedy: 'No action is needed; unacknowledged messages are resent.',
  },
  COMMAND_INVALID: {
    what: 'A broker command was malformed or unauthorized.',
    remedy: 'Publish it directly to that broker with an operator account, or use `lattice drain`.',
  },
  DRAIN_INCOMPLETE: {
    what: 'A draining broker still has persistent sessions of offline clients. It keeps trying to move them.',
    remedy:
      'A restart keeps them. Before you remove the node, fix the cause and run `lattice drain BROKER --wait` again.',
  },
  SESSIONS_LOST: {
    what: 'Persistent sessions, with their subscriptions and queued messages, were lost with a removed or wiped node.',
    remedy:
      'Check that the clients have subscribed again, then run `lattice gap ack damage` on the node that reports it.',
  },
  SESSION_QUEUE_FULL: {
    what: "A session's queue is full; its oldest messages were dropped and counted.",
    remedy:
      'To get every reading, use `site.consume`. Otherwise reconnect the client, or raise limits.sessionQueueMessagesMax.',
  },
  SESSION_INCOMPLETE: {
    what: "A part of a session's queue is on a node that is down. Those readings arrive when it returns.",
    remedy: 'Start that node. To get every reading from any node, use `site.consume`.',
  },
  CLIENT_SLOW: {
    what: 'A slow consumer stopped reading and was disconnected.',
    remedy: 'Reconnect the client; a persistent session keeps its queued messages.',
  },
  JOURNAL_SATURATED: {
    what: "The broker's disk cannot keep up; publishers are under backpressure.",
    remedy: 'Use a faster disk, or lower the message rate.',
  },
  DEVICE_REFUSED: {
    what: 'The site has no room for a new device, and no passer-by that it may evict.',
    remedy: 'Remove unused devices with `lattice device remove PATTERN`, then replay any dead letters.',
  },
  QUOTA_EXCEEDED: {
    what: 'An account has used up its share of a limit.',
    remedy: '`lattice status` names the limit and the account. Fix that client, or remove devices that it invented.',
  },
  FIELDS_DROPPED: {
    what: 'Fields of a reading were not stored, because its device or the site has too many metric names.',
    remedy: '`lattice device show` lists them. Remove devices that invent names, or raise `state.metricNamesMax`.',
  },
  UPLOAD_THROTTLED: {
    what: "A device's HTTP requests exceed its share of the gateways' capacity.",
    remedy: 'Retry in a few seconds. If this recurs, send less, or check the gateways with `lattice status`.',
  },
  JOURNAL_OLDER: {
    what: "The broker's journal lacks messages that it already sent to its peers. It started a new incarnation so that new messages are not discarded as duplicates, and dropped old queued commands.",
    remedy: 'This is expected after restoring a backup. Otherwise, find out why the data folder was rolled back.',
  },
  LINK_BACKLOG_DROPPED: {
    what: 'The backlog for a peer broker exceeded its size or age limit; messages were dropped and counted.',
    remedy: 'Bring that broker back online, or raise journal.bytesMax or links.backlogAgeMsMax.',
  },
  LINK_REFUSED: {
    what: 'The peer broker refused the federation link.',
    remedy: 'Check that both brokers have the same link secret, unique ids, and the correct id for each other.',
  },
  LINK_PROTOCOL: {
    what: 'The peer broker violated the federation protocol.',
    remedy: 'Check that both brokers run the same version.',
  },
  CERTIFICATE_EXPIRING: {
    what: "A device's client certificate has expired, or expires within 30 days.",
    remedy: 'Run `lattice device rotate NAME --certificate` and install the new files, or remove the device.',
  },
  DENY_INCOMPLETE: {
    what: 'A reader or staff user has a deny, in their ACL or in a broker rule that names them, which hides nothing in the console or over HTTP.',
    remedy: "Choose the user's devices with `lattice user set NAME --device`, and remove the deny.",
  },
  CERTIFICATE_INVALID: {
    what: 'A certificate, key or CA file is unreadable or invalid, or a server has another CA than expected.',
    remedy: 'Use PEM files with an unencrypted key that matches the certificate. `lattice ca export` prints the CA.',
  },
  TLS_FAILED: {
    what: 'A TLS handshake failed, usually because the client does not trust the certificate.',
    remedy: 'Give the client the CA from `lattice ca export`, and connect by a name or address in the certificate.',
  },
  TLS_REQUIRED: {
    what: 'The connection is unencrypted. From another machine, the console, operators and staff need TLS; with `tls.required`, every client does.',
    remedy: 'Use mqtts://, wss:// or https:// with the CA from `lattice ca export`.',
  },
  LINK_CERTIFICATE: {
    what: "A link's TLS certificate is invalid or was rejected by the peer.",
    remedy: 'Check certFile, keyFile and caFile on both brokers, the expiry dates, and the hostname in the address.',
  },
  LINK_DOWN: {
    what: 'The link to a peer broker is down; its messages are queued on disk.',
    remedy: 'Start the peer broker, or check the network.',
  },
  LINK_STALLED: {
    what: 'A reachable broker has accepted no messages from this one for a minute. They are queued on disk, so its subscribers get them late.',
    remedy: "Check that broker's disk and log, and the network. If nothing is wrong there, restart it.",
  },
  BRIDGE_DOWN: {
    what: 'A bridge is disconnected from the remote broker; outgoing messages are queued.',
    remedy: 'Check the remote broker, its address and the network; the bridge reconnects automatically.',
  },
  DEVICE_NAME_SHARED: {
    what: 'A device behind a bridge has the name of another device, so the later one is stored under a separate name.',
    remedy: 'Name it with `lattice device rename`, or join the two with `lattice device merge` if they are one device.',
  },
  BRIDGE_REFUSED: {
    what: "The remote broker refused the bridge's connection or subscription.",
    remedy: "Check the bridge's username, password and protocolVersion, and the remote broker's ACL.",
  },
  BRIDGE_LOOP: {
    what: 'A bridge detected a message loop and dropped the message.',
    remedy: 'Run each bridge on only one broker of the mesh, and keep a single path between bridged brokers.',
  },

  // time
  HLC_STAMP_FUTURE: {
    what: "A peer's timestamp is more than clock.aheadMsMax ahead of the local clock; it was rejected and counted.",
    remedy: 'Correct the clocks of both machines; rejected updates then synchronize automatically.',
  },

  // readings
  CODEC_FAILED: {
    what: "A rule's codec threw, returned an error or exceeded a limit, or a payload is not valid CBOR or Protobuf.",
    remedy:
      'Fix the codec or rule with `lattice input add`, then run `lattice dead-letter replay`. See docs/codecs.md.',
  },
  READING_NOT_JSON: {
    what: 'The payload is not valid JSON.',
    remedy: 'Send a JSON object, for example {"temperature":21.5}.',
  },
  READING_SCHEMA: {
    what: 'The payload is JSON but not a valid reading.',
    remedy: 'See docs/payloads.md for the payload format.',
  },
  READING_NOT_FINITE: {
    what: 'A value is not a finite number.',
    remedy: 'Omit the metric when the sensor has no value.',
  },
  READINGS_MISTIMED: {
    what: 'Readings were stored while the clock was wrong, and are not at their true time.',
    remedy:
      'They move by themselves once every store is online. Those in `lattice gap list` cannot be moved: delete them from the store if they are in the way, then run `lattice gap ack --all`.',
  },
  READING_STAMP_FUTURE: {
    what: 'The timestamp is too far in the future.',
    remedy: "Set the device's clock, or omit ts.",
  },
  READING_STAMP_PAST: {
    what: 'The timestamp is before the year 2000.',
    remedy: "Set the device's clock and send ts in Unix milliseconds, or omit ts.",
  },
  READING_TOO_LARGE: {
    what: 'The payload exceeds the size limit for a reading.',
    remedy: 'Send fewer metrics per message.',
  },
  TOPIC_INVALID: {
    what: 'The topic is too long or does not match mesh/v1/{site}/{device}/{kind}.',
    remedy: 'Use short names of letters, digits, dots, dashes and underscores.',
  },

  // store
  STORE_UNREACHABLE: {
    what: 'The time-series store is unreachable.',
    remedy: 'Start the store or check its address; gateways buffer readings in the meantime.',
  },
  GRAFANA_UNREACHABLE: {
    what: "Grafana's API did not respond at this address.",
    remedy:
      "Pass the address of Grafana's home page as --url, with any sub-path. For a private CA, set NODE_EXTRA_CA_CERTS.",
  },
  GRAFANA_AUTH: {
    what: 'Grafana rejected the token, or the token lacks a permission.',
    remedy: 'In Grafana, create a token for a service account with the role Admin (Administration > Users and access).',
  },
  GRAFANA_REJECTED: {
    what: 'Grafana refused a data source, folder or dashboard.',
    remedy: 'Resolve the conflict in Grafana, and push again.',
  },
  GRAFANA_PANEL_FAILED: {
    what: "Grafana reaches the store, but a dashboard's query fails.",
    remedy:
      "Check that the data source has the site's database, and that the store's version and limits allow the query.",
  },
  GRAFANA_NO_STORE: {
    what: 'Grafana cannot query the store.',
    remedy:
      'Open the store to the network (`--listen 0.0.0.0` for the embedded one), or pass the address at which Grafana reaches it as --store-url.',
  },
  STORE_MISCONFIGURED: {
    what: "The store's URL responds, but does not accept writes with these settings.",
    remedy:
      "Check the output's url (with its path), database, org and bucket; gateways buffer readings in the meantime.",
  },
  STORE_REJECTED: {
    what: 'The store rejected some points.',
    remedy: "See `lattice dead-letter` for rejected readings and the store's reasons.",
  },
  STORE_REFUSED: {
    what: 'The store rejected the request.',
    remedy: "Fix the cause given in the store's response, then retry.",
  },
  STORE_MISSES_READINGS: {
    what: 'The backlog for an offline store exceeded its share of the buffer; the dropped readings exist only in the other stores.',
    remedy:
      'The `repair` job backfills a queryable store, and `lattice store repair URL --give` PostgreSQL. Raise buffer.bytesMax to cover longer outages.',
  },
  STORE_AUTH: {
    what: 'The store rejected the username or password.',
    remedy: "Check the credentials in the URL, the command's options, or the gateway's `store` or `copies` setting.",
  },
  STORE_EXTERNAL: {
    what: 'Lattice leaves this task to the external store; nothing was done.',
    remedy: "Use the engine's own tools.",
    page: 'external-stores.md',
  },
  ETCD_UNAVAILABLE: {
    what: 'The etcd cluster given with --etcd is unreachable or refused the login.',
    remedy: 'Check its URLs, certificates and credentials.',
    page: 'coordination.md',
  },
  ZOOKEEPER_UNAVAILABLE: {
    what: 'The ZooKeeper ensemble given with --zookeeper is unreachable or refused access.',
    remedy: 'Check its hosts, path and credentials.',
    page: 'coordination.md',
  },
  COORDINATION_ROLLED_BACK: {
    what: 'etcd or ZooKeeper went back to an earlier state, as after the restore of a snapshot.',
    remedy: 'Repeat the lost changes, then run `lattice gap ack damage`.',
    page: 'coordination.md',
  },
  STORE_MEMBER_AWAY: {
    what: 'The request needs a member of the store group that is offline.',
    remedy: 'Start it. DELETE and DROP need every store online; otherwise repair would restore the data.',
  },
  STORE_PARTS_AWAY: {
    what: 'Every replica of a partition is offline, so the result would be incomplete.',
    remedy: 'Start one of the listed stores, or query with partial=true to accept a partial result.',
  },
  STORE_BUSY: {
    what: "The embedded store's write queue is full.",
    remedy: 'Retry the write (gateways do so automatically); raise limits.writeQueueBytesMax if this recurs.',
  },
  STORE_NOT_FOUND: {
    what: 'The database or retention policy does not exist.',
    remedy: 'Create it, or correct the name.',
  },
  QUERY_LIMIT: {
    what: 'The query exceeds a resource limit of the store.',
    remedy: 'Use a shorter time range, a longer GROUP BY interval or fewer series, or raise the named limit.',
  },
  QUERY_UNSUPPORTED: {
    what: 'The store does not support a feature that the request uses.',
    remedy: 'Rewrite the query without that feature, or run it on InfluxDB.',
  },
  QUERY_SYNTAX: { what: 'The InfluxQL statement is invalid.', remedy: 'Correct the statement and retry.' },
  LINE_PROTOCOL: {
    what: 'The input is not valid InfluxDB line protocol.',
    remedy: 'Use the form: measurement,tag=value field=value [timestamp].',
  },

  // coordination
  COORDINATION_MEMBER_DOWN: {
    what: 'A member of etcd or ZooKeeper has not served a gateway for a minute. Another failure may cost the quorum.',
    remedy: "Start or replace the member, or check its network. If it is retired, remove it from the site's endpoints.",
  },
  COORDINATION_UNAVAILABLE: {
    what: 'The gateway cluster has no reachable quorum; nothing was changed.',
    remedy:
      'Start the mesh or its offline gateways (or its etcd or ZooKeeper), or check their network; `lattice status` lists them.',
  },
  COORDINATION_TIMEOUT: {
    what: 'The request to the gateway cluster timed out; the change may or may not have been committed.',
    remedy: 'Check the current state before retrying.',
  },
  COORDINATION_REJECTED: {
    what: 'The request is malformed or too large, or too many requests are in flight.',
    remedy: 'Correct the request, or send fewer at a time.',
  },

  // alerts
  ALERT_RULE_INVALID: {
    what: 'The condition, alert rule or silence is invalid.',
    remedy: 'See `lattice alert add --help` or `lattice automation add --help`.',
  },
  ALERT_RULE_EXISTS: {
    what: 'An alert rule of this name exists.',
    remedy: 'Choose another name, or add `--replace`.',
  },
  SITE_NOT_FOUND: { what: 'The hub has no site of this name.', remedy: 'List them with `lattice hub sites`.' },
  ALERT_RULE_UNKNOWN: { what: 'The alert rule does not exist.', remedy: 'List rules with `lattice alert list`.' },
  ALERT_NO_DATA: {
    what: 'An alert rule gets no fresh value of something that it should watch, or matches no device.',
    remedy:
      'See `lattice alert list`. Repair the sensor or correct the rule. If the device is off on purpose, run `lattice device set NAME --away`.',
  },
  ALERT_UNDELIVERED: {
    what: 'A notification has waited for over a minute, or the heartbeat URL is unknown to its service.',
    remedy:
      'Check the internet connection, and try the destination with `lattice alert test`. Correct or remove a wrong one.',
  },
  DEVICE_CLOCK_WRONG: {
    what: "A device's timestamps are steadily over 5 minutes off. Alerts and automations allow for that.",
    remedy: "Set the device's clock and time zone, or make it send no timestamp.",
  },
  ALERT_NOT_FIRING: { what: 'There is no firing alert to acknowledge.', remedy: 'See `lattice alert list`.' },
  ALERT_CONTACT_UNKNOWN: { what: 'The contact does not exist.', remedy: 'See `lattice alert contact list`.' },
  ALERT_CONTACT_CONFLICT: {
    what: 'The contact exists already, is in use, or exceeds the limit.',
    remedy: 'Change a contact with `--replace`. Before removing one, take it out of its rules.',
  },

  // automations
  AUTOMATION_INVALID: { what: 'The automation is invalid.', remedy: 'See `lattice automation add --help`.' },
  AUTOMATION_CONFLICT: {
    what: 'Another automation has this name or this switch, or they would trigger each other.',
    remedy: 'See `lattice automation list`.',
  },
  AUTOMATION_UNKNOWN: { what: 'The automation does not exist.', remedy: 'See `lattice automation list`.' },
  AUTOMATION_UNCONFIRMED: {
    what: 'A node without a quorum acts on its saved automations, which may have been changed or removed.',
    remedy: 'Start the other nodes. Until then, `lattice device switch DEVICE off --for 1d` overrides an automation.',
  },
  AUTOMATION_UNSAVED: {
    what: 'A gateway cannot save the state of its automations. They still run, but after a crash they may repeat or miss an action.',
    remedy: 'Free some space on its disk, or replace the disk.',
  },
  AUTOMATION_FAULT: {
    what: 'An automation has a stale input, is locked out, was stopped for switching too often, could not run an action, or its switch does not obey.',
    remedy:
      'See `lattice automation history`. Check that the device is online, and that its account may read its command topic.',
  },

  // polling
  INPUT_FAILED: {
    what: 'A serial port, command, Modbus unit or GPIO line of a shim gives no readings.',
    remedy:
      "Fix the cause that the message names, or remove the input from the shim's configuration and restart the shim.",
  },
  POLL_FAILED: {
    what: 'A polled device does not answer, some of its values cannot be read, or its endpoint cannot keep up.',
    remedy:
      'See `lattice device show NAME`. Check the device and its address; `lattice device set` changes the settings.',
  },

  // boards
  BOARD_INVALID: {
    what: 'The board is invalid or full.',
    remedy: 'Choose another name or board, or remove something.',
  },
  BOARD_UNKNOWN: { what: 'The board, pin or link does not exist.', remedy: 'Another operator may have removed it.' },

  // scheduled jobs
  JOB_UNKNOWN: {
    what: 'The job does not exist or is disabled.',
    remedy: 'List jobs with `lattice jobs`; schedules are under `jobs` in the gateway configuration.',
  },
  JOB_FAILING: {
    what: 'A scheduled job has failed three times in a row.',
    remedy: 'Fix the cause that `lattice jobs` shows. The job is retried by itself, or with `lattice jobs run`.',
  },
  REPORT_NOT_SENT: {
    what: 'A monthly record could not be e-mailed.',
    remedy: 'Correct the contact on the Alerts page, or stop the e-mail under Settings.',
  },
  JOB_RUNNING: {
    what: 'The job is already running; runs cannot overlap.',
    remedy: 'Add --wait to `lattice jobs run`, or retry when `lattice jobs` shows that it has finished.',
  },
  JOBS_ELSEWHERE: {
    what: "Jobs run on the site's leader, and this gateway is not the leader.",
    remedy: 'Retry; `lattice jobs run` finds the current leader.',
  },

  // device shadows
  SHADOW_INVALID: {
    what: 'The device shadow request is invalid.',
    remedy: 'Send `{ "state": { "desired": { … } } }` or `{ "state": { "reported": { … } } }`.',
  },
  SHADOW_UNKNOWN: {
    what: 'The device has no shadow: no desired or reported state was ever set.',
    remedy: 'Check the site and device names.',
  },
  SHADOW_BUSY: { what: 'Too many shadow updates are in flight on this gateway.', remedy: 'Retry shortly.' },
  SHADOW_VERSION: {
    what: "The request's version does not match the shadow's; nothing was changed.",
    remedy: 'Read the shadow, then retry with its current version.',
  },

  // artifacts and rollouts
  ARTIFACT_INVALID: {
    what: "The artifact's manifest is malformed, or a chunk failed its integrity check.",
    remedy: 'Upload it again with `lattice artifact put`; if this recurs, check the disks and the network.',
  },
  ARTIFACT_UNTRUSTED: {
    what: 'The artifact has no valid signature from a trusted key.',
    remedy:
      'Sign it with a key that the devices trust (`lattice artifact put --key`), or add its public key to their `updates.keys`.',
  },
  ARTIFACT_OUTDATED: {
    what: "The artifact's version is not higher than all previous versions.",
    remedy: 'Use a higher version; to roll back, upload the old contents under a new version.',
  },
  ARTIFACT_UNKNOWN: {
    what: 'No artifact has that name and version.',
    remedy: 'List artifacts with `lattice artifact ls`.',
  },
  ARTIFACT_STORE_FULL: {
    what: "The gateways' artifact storage is full.",
    remedy: "Remove artifacts with `lattice artifact rm`, or raise the gateways' `artifacts.bytesMax`.",
  },

  PROGRAM_MISSING: {
    what: 'A profile or a deployment names a program whose release was removed, or was never uploaded.',
    remedy:
      'Upload it with `lattice apply` or `lattice deploy`, or end the deployment with `lattice deployment remove`.',
  },
  ROLLOUT_BUSY: {
    what: 'A rollout of this artifact is in progress.',
    remedy: 'Wait for it to finish, or stop it with `lattice rollout halt`.',
  },
  ROLLOUT_HALTED: {
    what: 'The latest rollout of an artifact is halted.',
    remedy: 'Roll out a fixed release, run `lattice rollout resume`, or remove the release with `lattice artifact rm`.',
  },
  ROLLOUT_UNKNOWN: {
    what: 'The rollout does not exist, or its state does not allow this operation.',
    remedy: 'See `lattice rollout status`.',
  },
  UPDATE_WAITS: {
    what: 'The device could not download its OTA update and will retry.',
    remedy: "Check that the device can reach each gateway's `artifacts.url`.",
  },
  UPDATE_UNHEALTHY: {
    what: 'The release failed its health check, and the device rolled back.',
    remedy: 'Fix the reported failure and upload the release under a new version.',
  },

  // shared state (CRDTs)
  STATE_DELTA_INVALID: {
    what: 'A gateway sent a malformed or causally inconsistent CRDT delta; it was discarded.',
    remedy: 'Run the same version on all gateways; if they already do, report it as a bug, with the log line.',
  },
  STATE_VALUE_INVALID: {
    what: 'A value, name or version token for the shared state is invalid.',
    remedy: 'Use JSON values of at most 64 KiB and names of at most 512 bytes; pass version tokens back unchanged.',
  },
  STATE_UNKNOWN: {
    what: 'No shared map, set or counter has this name.',
    remedy: '`lattice state list` shows the names.',
  },
  STATE_FULL: {
    what: 'The shared state reached its document limit; only existing documents can be updated.',
    remedy: 'Remove retired devices, or raise `state.docsMax` on every gateway.',
  },
  SETTINGS_NOT_LOADED: {
    what: "The node does not have the site's settings yet, so it stores no readings.",
    remedy: 'Start the other nodes, and etcd or ZooKeeper if the site uses one. Remove nodes that are gone for good.',
  },
  STATE_BEHIND: {
    what: "This gateway's replica did not catch up with the requested version in time.",
    remedy: 'Retry, or send the request to the gateway that returned that version.',
  },
  QUERY_INVALID: { what: 'The fleet query is invalid.', remedy: 'See `lattice query --help` for examples.' },
  STATE_DAMAGED: {
    what: "The gateway's copy of the shared state is corrupt or was rolled back.",
    remedy: 'The gateway resynchronizes from its peers as a new replica; no action is needed unless it has no peers.',
  },

  OPERATOR_REQUIRED: { what: 'This operation requires the operator role.', remedy: 'Use an operator account.' },
  OUT_OF_SCOPE: {
    what: 'This is not available to a user who is limited to some devices.',
    remedy: 'Ask an operator, who can change the limit with `lattice user set`.',
  },
  PREFIX_NOT_GRANTED: {
    what: "The name of the key, lock or shared state is outside the account's prefixes.",
    remedy: 'Start the name with a granted prefix, or grant another with `lattice user acl USER --prefix PREFIX/`.',
  },
  KEY_RESERVED: {
    what: 'Keys under lattice/ are reserved for internal use.',
    remedy: 'Choose another key, or use the command that manages this one.',
  },
  LEASE_NOT_FOUND: {
    what: 'The lease expired or was revoked; its keys were deleted.',
    remedy: 'Acquire a new lease, and check the fencing token of any work done under the old one.',
  },
  RECORD_CHANGED: {
    what: 'Someone else has changed or removed the record since it was read.',
    remedy: 'Read it again, and repeat your change.',
  },
  REVISION_COMPACTED: {
    what: 'The requested revision has been compacted.',
    remedy: 'Read the current state, then watch from its revision.',
  },
  REVISION_IN_FUTURE: {
    what: 'The requested revision is newer than the current revision of the KV store.',
    remedy: 'Use a revision that the KV store has returned.',
  },
  FENCED: {
    what: 'The fencing token is stale; the lock or leadership has passed to another holder.',
    remedy: 'Stop using the token, then reacquire the lock or rejoin the election.',
  },
  LOCK_TIMEOUT: {
    what: 'The lock was not acquired before the timeout.',
    remedy: 'Raise --timeout-s, or find the holder with `lattice kv get locks/ --prefix`.',
  },
  LOCK_LOST: {
    what: 'The lock was lost because its lease expired or was revoked.',
    remedy: 'Reacquire the lock; resources that check fencing tokens reject the old token.',
  },
  RAFT_STORAGE_DAMAGED: {
    what: "This gateway's Raft storage is corrupt or was rolled back, and may have lost acknowledged entries.",
    remedy:
      'Start the other gateways, which replace a damaged member; a sole gateway keeps what is intact. If a peer is gone for good, run `lattice node remove`. After a lost disk, run `lattice gateway remove`, empty its consensus folder, and restart it. Unless `lattice serve` runs it, add it again.',
  },
  RAFT_PROPOSAL_DROPPED: {
    what: 'The Raft proposal was dropped: there is no leader, leadership is being transferred, or too many proposals are in flight.',
    remedy: 'Retry shortly.',
  },
  BACKUP_DAMAGED: {
    what: 'The backup file is truncated, corrupt, or not a backup.',
    remedy: 'Use another copy; `lattice restore FILE --dry-run` verifies one.',
  },
  BACKUP_FAILED: {
    what: 'A backup or restore did not finish.',
    remedy: 'Check the disk space, the permissions and the connection, then repeat it.',
  },
  ENROLMENT_REFUSED: {
    what: 'The site does not let this Pi enrol: its token is revoked, expired, used up or void, or an operator rejected it.',
    remedy: 'Write its card again with `lattice flash --fleet`.',
  },
  TOKEN_INVALID: {
    what: 'The join token is malformed, unknown, or for another site.',
    remedy: 'Copy the whole token, or create another with `lattice token create`.',
  },
  TOKEN_EXPIRED: { what: 'The join token has expired.', remedy: 'Create another with `lattice token create`.' },
  TOKEN_USED: {
    what: 'The join token has been used.',
    remedy: 'Create a new token with `lattice token create`, for each node and for each repeated join.',
  },
  NODE_UNREACHABLE: {
    what: 'The API of a node did not respond.',
    remedy: 'Check that `lattice serve` runs there with --listen, and that the firewall allows the port.',
  },
  VERSION_MISMATCH: {
    what: 'A node or site runs another version of Lattice, and the two cannot work together.',
    remedy: 'Upgrade the one with the lower version. `lattice status` on an upgraded node names the nodes that remain.',
  },
  SITE_MOVED: {
    what: "The site's address has changed, and some devices have not reported since.",
    remedy:
      'Give the machine its old address, or enter the new one in those devices. Remove any that you no longer use.',
  },
  NODE_REMOVED: {
    what: 'This node was removed from its site.',
    remedy: 'To add the machine again, run `lattice serve --join` with a new token and an empty data folder.',
  },
  MEMBER_CHANGE_REFUSED: {
    what: 'The cluster membership change was rejected.',
    remedy: 'Check the current members with `lattice gateway list`.',
  },
  MEMBERSHIP_MESSAGE_INVALID: {
    what: 'A malformed SWIM membership message was discarded.',
    remedy: 'Check that all gateways of the site run the same version.',
  },
  MEMBERSHIP_PACKET_REFUSED: {
    what: 'A SWIM membership packet was rejected.',
    remedy: 'Check the logged reason; "forged" means that a sender without the site key can reach the port.',
  },
  PEER_REFUSED: {
    what: 'The handshake with a peer gateway failed: wrong identity, key or protocol version.',
    remedy: 'Check the address, and that both gateways have the same site key and version.',
  },
  PEER_FRAME_INVALID: {
    what: 'A peer gateway sent an invalid frame; the connection was closed.',
    remedy: 'The gateway reconnects automatically; if this recurs, check for another service or a proxy on that port.',
  },
  RPC_TIMEOUT: {
    what: 'The peer gateway did not respond before the deadline.',
    remedy: 'The request may have been executed; retry with the same request id, which is deduplicated.',
  },
  RPC_UNREACHABLE: {
    what: 'The peer gateway is unreachable.',
    remedy: 'Check that it is running, then its address and the network.',
  },
  RPC_FAILED: { what: 'The request to a peer gateway failed.', remedy: 'Check the logs of both gateways.' },
  TRANSACTION_ABORTED: {
    what: 'The multi-site transaction was aborted; no site was changed.',
    remedy: 'Fix the reported cause, then retry.',
  },
  TRANSACTION_IN_DOUBT: {
    what: 'The multi-site transaction is prepared, but its outcome is not yet known here.',
    remedy:
      'It resolves once the deciding cluster is reachable and has a quorum; `lattice fleet status` shows the sites.',
  },
  AUTHOR_REVOKED: {
    what: 'This audit log signing key was revoked.',
    remedy:
      "If the machine is trusted again, delete its key (operator.key, or a gateway's ledger.key) so that a new one is generated.",
  },
  LEDGER_INVALID: {
    what: 'The audit log failed verification.',
    remedy:
      "Compare the first invalid entry with another gateway's copy. An export also fails if an editor has changed its line endings or encoding.",
  },

  // devices
  SCENARIO_INVALID: { what: 'The simulation scenario is invalid.', remedy: 'Fix each listed problem.' },
  SIM_QUEUE_FULL: {
    what: "A simulated device's queue is full; its oldest readings were dropped and counted.",
    remedy: "Restore the broker connection, or raise the scenario's queueReadingsMax.",
  },
  SHIM_MEMORY_LOST: {
    what: 'A shim lost undelivered readings from memory, in a power cut or a crash, or because its disk failed.',
    remedy: 'Run `lattice gap ack`. To write every reading to disk, set buffer.wear to normal in shim.yaml.',
  },
  SHIM_RING_FULL: {
    what: "The shim's buffer is full; readings were dropped and counted.",
    remedy: 'Restore the broker connection, or raise buffer.bytesMax.',
  },
  SERIAL_UNAVAILABLE: {
    what: 'A serial port could not be opened, or was unplugged.',
    remedy:
      'Check the cable, the path (`ls /dev/serial/by-id`), and that the user is in the group dialout. A service needs `lattice service install --serial`.',
  },
  SOCKET_INPUT: {
    what: "A line for the shim's socket, or from a serial port or command, is invalid or ambiguous.",
    remedy: 'Send name=value pairs, InfluxDB line protocol or one JSON object per line.',
  },
  DEVICE_UNKNOWN: {
    what: 'No device with that name has published its status; the call was not sent.',
    remedy:
      'Check the site and device names. To accept calls, a device must publish a retained `online` to its `availability` topic.',
  },
  PROFILE_UNKNOWN: { what: 'The profile does not exist.', remedy: 'See `lattice profile list`.' },
  METRIC_UNKNOWN: { what: 'The device has not reported this metric.', remedy: 'See `lattice metric list DEVICE`.' },
  SWITCH_UNKNOWN: {
    what: 'The device has no such output, or Lattice does not know how to switch its firmware.',
    remedy: 'Name the output as DEVICE:OUTPUT. For other firmware, use an automation that publishes its command.',
  },
  MODBUS_FAILED: {
    what: 'A Modbus device could not be reached, did not respond, or refused the request.',
    remedy: 'Check the address, the unit id and the line settings with `lattice modbus read`.',
    page: 'modbus.md',
  },
  DEVICE_OFFLINE: { what: 'The device is offline; the call was not sent.', remedy: 'Retry when it is back online.' },
  DEVICE_METHOD_UNKNOWN: { what: 'The device does not support that method.', remedy: 'Use one of the listed methods.' },
  DEVICE_ARGUMENTS_INVALID: {
    what: "The method's arguments are invalid; the call was not executed.",
    remedy: 'Correct the arguments and retry.',
  },
  DEVICE_CALL_LATE: {
    what: 'The call timed out, or reached the device after its deadline.',
    remedy:
      'It may have been executed. Retry with the same --id: the device executes each id once and caches the response.',
  },
  DEVICE_CALL_INTERRUPTED: {
    what: 'The device stopped during the call; the outcome is unknown, and the call is not retried.',
    remedy: "Check the device's state, then call again without --id if needed.",
  },
  DEVICE_CALL_FAILED: { what: 'The call failed on the device.', remedy: 'Fix the reported cause, then retry.' },
  INTERRUPTED: { what: 'A signal stopped the command before it was done.', remedy: 'Run it again.' },
  DEVICE_DEFINITION_INVALID: {
    what: 'A device definition is invalid, or its file cannot be loaded.',
    remedy: 'Fix the reported fault. docs/writing-a-device.md describes a definition.',
  },
  DEVICE_CODE_FAILED: {
    what: "A device definition's own code threw an exception, or returned something other than it declares.",
    remedy: 'Fix the code at the reported place.',
  },
  DEVICE_BUSY: {
    what: 'The device reached its limit of concurrent calls; this call was not started.',
    remedy: 'Retry shortly.',
  },

  // time
  TIME_REFERENCE_UNREACHABLE: {
    what: 'No NTP server returned a usable response.',
    remedy: 'Check the server addresses, and that the firewall allows outbound UDP to port 123.',
  },
  TIME_REFERENCE_DISAGREEMENT: {
    what: 'No majority of the NTP servers agrees, so none is used.',
    remedy: 'Configure at least three independent servers, so that a wrong one is outvoted.',
  },
  TIME_SERVER_WRONG: {
    what: 'An NTP server disagrees with the majority (a falseticker) and is ignored.',
    remedy: 'Correct its clock, or configure another server.',
  },
  TIME_SERVER_REFUSES: {
    what: "An NTP server denied access (kiss-o'-death); polling it has stopped.",
    remedy: 'Configure another server or allow this gateway on that one, then restart the gateway.',
  },
  TIME_SYSTEM_UNSYNCHRONISED: {
    what: 'The system clock is not synchronized and cannot serve as a reference.',
    remedy: 'Run chrony or systemd-timesyncd with reachable servers, or configure NTP servers in time.reference.',
  },

  CLOCK_MESSAGE_REFUSED: {
    what: 'A clock synchronization message or probe was rejected.',
    remedy: 'Check the logged reason; "forged" means that a sender without the site key can reach the port.',
  },
  CLOCK_DISAGREEMENT: {
    what: "No majority of the gateways' clocks agrees within time.gammaMs.",
    remedy: 'Find the outliers with `lattice time` and correct their clocks, or configure time.reference.',
  },
  CLOCK_UNCERTAIN: {
    what: 'The uncertainty of mesh time exceeds time.uncertaintyMsMax.',
    remedy: 'Check `lattice time` for a partitioned gateway or an unreachable reference.',
  },
  TIME_NOT_MASTER: {
    what: 'Only the time master can set mesh time, and this gateway is not the master.',
    remedy: 'Send the request to the master shown by `lattice time`.',
  },
  TIME_NO_REFERENCE: {
    what: 'The time master has no recent sample from an external reference.',
    remedy: 'Configure time.reference on the gateways, or check its status with `lattice time`.',
  },

  HUB_UNREACHABLE: {
    what: 'This site cannot deliver its data to its hub.',
    remedy: 'Check the network and the hub. The site keeps working, and sends the rest later.',
  },
  HUB_REFUSED: {
    what: 'The hub refused a token, a credential or a request.',
    remedy: 'For a new token, run `lattice hub invite NAME --replace` on the hub.',
  },
  HUB_REVOKED: {
    what: 'The hub has revoked this site.',
    remedy: 'Connect with a new token, or run `lattice hub disconnect`.',
  },
  HUB_CHECKING: {
    what: 'The hub is making sure that a restored or moved site is not a second copy. The site keeps its readings meanwhile.',
    remedy: 'Wait up to 6 minutes.',
  },
  HUB_COPY: {
    what: 'A copy of a connected site is running. The hub accepts only the original.',
    remedy:
      'To make the copy a site of its own, stop it and run `lattice site separate`. To let it replace the original, connect it with a token from `lattice hub invite NAME --replace`.',
  },
  HUB_LACKS_READINGS: {
    what: "The hub lacks some of a site's readings. The site still has them.",
    remedy:
      'Missed readings follow by themselves. For rejected ones, fix the cause or raise the quota with `lattice hub quota`, then run `lattice hub backfill` on the site.',
  },
  HUB_DIFFERS: {
    what: "The hub's copy of a site's history differs from the site's own.",
    remedy:
      'On the site, `lattice hub backfill` tries again. If the hub rightly has more, as after an InfluxQL DELETE at the site, add --accept.',
  },
  HUB_CLOCK_DIFFERS: {
    what: 'The clocks of a site and its hub differ by over a minute.',
    remedy: 'Run `lattice time` on both, and correct the wrong clock.',
  },
  HUB_OVER_QUOTA: {
    what: 'The site has reached its quota at the hub.',
    remedy: 'Raise it on the hub with `lattice hub quota`.',
  },
  HUB_SITE_EXISTS: {
    what: 'The hub already has a site of this name.',
    remedy: 'Choose another name, or add --replace to revoke its credential and continue its history.',
  },

  SHARDS_WITHOUT_STAND_BY: {
    what: 'Some shards have no standby; if their owner fails, its buffered readings are delayed until it restarts.',
    remedy: 'Start the offline gateways, or add one; `lattice shards` shows the assignments.',
  },
} as const satisfies Record<string, Entry>;

export type ErrorCode = keyof typeof ERROR_CODES;

/** The remedy with its page of the manual, for the command line and the API. */
export function fullRemedyOf(code: ErrorCode): string {
  const { remedy, page }: Entry = ERROR_CODES[code];
  return page === undefined ? remedy : remedy.replace(/\.$/, `; see docs/${page}.`);
}
