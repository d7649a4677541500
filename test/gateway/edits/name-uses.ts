/*
 * Every command and route that takes a device or a pattern, with a way to try it. In the texts, $name is the name under test, $own
 * the name in the device's topics, $level a value that only this device reports, and $tag a word that is unique to this attempt.
 */

export interface Use {
  /** A command line, in which `+` is a space within an argument, or `METHOD PATH BODY`. Paths under /api are the console's. */
  run: string;
  /** A regular expression that proves that the right device was reached. */
  shows: string;
  /** Where to look for the proof, if not in the output: `MQTT` for the broker's traffic, or another request. */
  in?: string;
  before?: string;
  /** Only for devices that have a login and Lattice's own topics. */
  isNative?: true;
  /** Repeats a removal, so the device is unknown by now. */
  isRepeat?: true;
  /**
   * The output to expect when no device has the name. By default it is a warning that suggests the most similar name. `false` skips this
   * check, for a command or route that accepts any name.
   */
  unknown?: string | false;
}

const DEVICE = '/devices/home/$name';
const TOPIC = 'mesh/v1/home/$own';
const native = { isNative: true } as const;
const level = (run: string, more?: Partial<Use>): Use => ({ run, shows: '\\b$level\\b', ...more });
const desired = (run: string, more?: Partial<Use>): Use => ({
  run,
  shows: `${TOPIC}/shadow/\\S+ .*$tag`,
  in: 'MQTT',
  ...more,
});
const called = (run: string, more?: Partial<Use>): Use => ({
  run,
  shows: `${TOPIC}/cmd .*$tag`,
  in: 'MQTT',
  ...native,
  ...more,
});
const removes = (run: string, more?: Partial<Use>): Use => called(run, { shows: `${TOPIC}/removed`, ...more });
const labelled = (run: string): Use => ({ run, shows: '"$name",{"label":"$tag"', in: 'GET /device-labels' });
const setting = (run: string, shows = '$tag'): Use => ({ run, shows: `$level.*${shows}`, in: `GET ${DEVICE}` });
const covers = (run: string): Use => ({ run, shows: '"devices":\\["$name"\\].*"warnings":\\[\\]' });
const pinned = (run: string, shows: string): Use => ({ run, shows, in: 'GET /boards' });
const fromConsole = (run: string, unknown: string): Use => level(`GET /api/${run}`, { unknown });
/** Describes a command or route that accepts any name, even that of a device that does not exist yet. */
const anyName = (run: string, shows: string, more?: Partial<Use>): Use => ({ run, shows, unknown: false, ...more });
const TILE = '"item":{"kind":"tile","device":"$name"}';
const CHART = '"item":{"kind":"chart","device":"$name","metric":"level"}';
const RELEASE = { before: 'artifact put $tag $file' };

/** In the order in which they are tried: some depend on the ones before them. */
export const USES: Use[] = [
  level('device show $name --json'),
  level(`GET ${DEVICE}`),
  { run: `GET ${DEVICE}/name`, shows: '"ownName":"$own","warning":""' },
  level(`GET /api/gateway${DEVICE}`),
  labelled('device set $name --label $tag'),
  labelled(`POST ${DEVICE}/label {"label":"$tag"}`),
  labelled(`POST /api/gateway${DEVICE}/label {"label":"$tag"}`),
  { ...labelled('POST /device-rows {"rows":[{"device":"$name","kind":"none","label":"$tag"}]}'), unknown: false },
  anyName('GET /device-rows?device=$name', '"device":"$name","kind":"\\w+","label"'),
  anyName('GET /device-labels?device=$name', '"$name",{"label":"'),
  { run: `POST ${DEVICE}/away {"isAway":true}`, shows: '"away":\\[[^\\]]*"$name"', in: 'GET /alerts' },
  level('query last(level)+where+device+=+"$name" --json'),
  level('GET /query?q=last(level)+where+device="$name"'),
  level('data export --device $name'),
  level('POST /data/export {"device":["$name"]}'),
  { run: 'data consumption --device $name --metric level --counter', shows: '$name' },
  { run: 'data report --device $name --metric level --json', shows: '"device":"$name"' },
  { run: 'GET /data/report?device=$name&metric=level', shows: '"device":"$name"' },
  { run: 'GET /record?device=$name&metric=level', shows: 'Device $name of', unknown: 'No readings of $name' },
  // The route validates the device before the contact, so the error about the unknown contact proves that the device was found.
  { run: 'POST /data/report-mails {"device":"$name","metric":"level","contact":"$tag"}', shows: 'no contact named' },
  fromConsole('devices?ids=$name', '"rows":\\[\\]'),
  fromConsole('mesh?ids=$name', '"rows":\\[\\]'),
  fromConsole('stream?ids=$name&device=$name', '^(?![^]*"level")'),
  fromConsole('tiles?ids=$name', '\\[\\]'),
  fromConsole('history?device=$name&metric=level', '"points":\\[\\]'),
  {
    run: 'GET /api/history/consumption?device=$name&metric=level',
    shows: '"periods":\\[\\[',
    unknown: '"periods":\\[\\]',
  },
  { run: `GET ${DEVICE}/rejections`, shows: `${TOPIC}/state`, unknown: false, ...native },
  { run: `POST ${DEVICE}/trace {"id":"$uuid","end":true}`, shows: `${TOPIC}/state`, ...native },
  { run: 'trace $name --timeout 1s --json', shows: `${TOPIC}/state`, ...native },

  desired('fleet set $name/mode $tag'),
  desired('POST /v1/fleet/changes {"changes":[{"site":"home","device":"$name","settings":{"mode":"$tag"}}]}'),
  desired('shadow set $name mode $tag'),
  desired(`POST ${DEVICE}/shadow {"state":{"desired":{"mode":"$tag","limit":$level}}}`),
  level('fleet get $name'),
  level('GET /v1/fleet/desired/home/$name'),
  level('shadow get $name'),
  level(`GET ${DEVICE}/shadow`),
  { run: 'shadow watch $name', shows: '"of $own"' },
  { run: 'shadow settle $name mode 1', shows: 'no conflict on mode of $own\\.' },
  { run: `POST ${DEVICE}/shadow/settle {"setting":"mode","value":1}`, shows: 'no conflict on mode of $own\\.' },
  desired('rollout start $tag --device $name*', { ...RELEASE, unknown: 'No live device matches $name\\*' }),
  desired(
    'POST /rollouts {"name":"$tag","devices":["home/$name"],"first":["home/$name"],"waves":[],"failingMax":0,"patienceMs":600000}',
    RELEASE,
  ),

  anyName('POST /secrets {"device":"$name","name":"k$level","value":"x"}', '"device":"$name"'),
  anyName('GET /secrets?device=$name', 'k$level'),
  anyName('secret list --device $name', 'k$level +$name'),
  anyName('POST /secrets/remove {"device":"$name","name":"k$level"}', '^\\{\\}'),
  anyName('secret remove k$level --device $name', '$name has no secret'),
  anyName('secret set k$level --device $name --profile $tag', 'either --device or --profile'),

  called('device call $name $tag --timeout-s $timeout'),
  called(`POST ${DEVICE}/call {"method":"$tag","timeoutS":$timeout}`),
  called('device logs $name', { shows: `${TOPIC}/cmd .*logs` }),
  called(`GET ${DEVICE}/logs`, { shows: `${TOPIC}/cmd .*logs` }),
  {
    run: 'POST /rollouts/program-targets {"devices":["home/$name"]}',
    shows: 'no device with the shim',
    unknown: 'no device that has connected',
  },
  { run: 'deploy --remove --device $name', shows: 'no device with the shim', unknown: 'no device that has connected' },
  called('device switch $name:$tag on'),
  called(`POST ${DEVICE}/switch {"state":"on","output":"$tag"}`),
  { run: `GET ${DEVICE}/switch`, shows: '"switch":"$name:', ...native },
  called('automation add $tag --when level>0 --device $name --switch $name:$tag'),
  {
    run: 'POST /automations {"name":"a$level","when":"level@$name > 0","onEnter":["call $name ping"]}',
    shows: '$name',
  },
  {
    run: 'POST /automations/preview {"name":"p","when":"level@$name > 0","onEnter":["call $name ping"],"requireSensors":true}',
    shows: '"runs":',
  },
  level('automation test a$level --value level@$name=$level'),
  {
    ...called('POST /automations/a$level/test {"values":[["level@$name","1"]],"run":"enter"}'),
    shows: `${TOPIC}/cmd .*ping`,
  },

  covers('alert add r$level --when level>$level --device $name --json'),
  { run: 'GET /uses?devices=$name', shows: 'alert rule r$level', unknown: '"usedBy":\\[\\]' },
  covers('POST /alerts/rules {"name":"r$level","when":"level > $level","devices":["$name"],"replace":true}'),
  { run: 'POST /alerts/preview {"when":"level > 0","devices":["$name"]}', shows: '"days":[1-7]', unknown: '"days":0' },
  covers('alert edit r$level --device $name --json'),
  covers('POST /alerts/rules/r$level {"devices":["$name"]}'),
  level('GET /alerts/metric?device=$name&metric=level'),
  fromConsole('history/alerts?device=$name&metric=level', '"firings":\\[\\]'),
  level('alert history --device $name --json'),
  level('GET /alerts/history?device=$name'),
  { run: 'alert silence r$level --for 1h --device $name --json', shows: '"silences":\\[{"device":"$name"' },
  {
    run: 'POST /alerts/rules/r$level/silence {"forMs":1000,"device":"$name"}',
    shows: '"silences":\\[{"device":"$name"',
  },
  { run: 'DELETE /alerts/rules/r$level/silence?device=$name', shows: '"silences":\\[\\]', unknown: false },
  { run: 'alert ack high --device $name', shows: 'Acknowledged high on $name', unknown: 'no such firing alert' },
  {
    run: 'POST /alerts/rules/high/ack {"device":"$name"}',
    shows: '"devices":\\["$name"',
    unknown: 'no such firing alert',
  },

  level('metric list $name --json'),
  level('GET /device-metrics?device=$name'),
  setting('metric set $name level --label $tag'),
  setting(`POST ${DEVICE}/metrics {"metric":"level","label":"$tag"}`),
  level('metric clear $name level --json'),
  anyName('profile set $tag --device $name --json', '"examples":\\["$name"\\]'),
  anyName('POST /profiles {"name":"$tag","devices":["$name"]}', '"examples":\\["$name"\\]'),
  anyName('POST /profiles/$tag {"devices":["$name"]}', '"examples":\\["$name"\\]'),
  level('metric add $name one --formula level@$name+*+1 --json', { unknown: false }),
  level(`POST ${DEVICE}/metrics/add {"metric":"two","formula":"level * 1"}`, { unknown: false }),
  { run: 'metric remove $name one', shows: 'Removed one of $name' },
  { run: `POST ${DEVICE}/metrics/remove {"metric":"two"}`, shows: '"device":"$name"' },
  { run: 'price set $name:level $level --currency EUR --from 2026-01-01', shows: '$name:level from \\S+ +$level EUR' },
  { run: 'price remove $name:level --from 2026-01-01', shows: '^(?![^]*\\s$name:level)', unknown: 'no price' },
  level('POST /prices {"device":"$name","metric":"level","from":"2026-01-01","amount":$level,"currency":"EUR"}'),
  {
    run: 'POST /prices/remove {"device":"$name","metric":"level","from":"2026-01-01"}',
    shows: '^{"prices":(?!.*"$name")',
    unknown: 'no price',
  },
  { run: 'meter set $name:level grid', shows: 'but $name:level has' },
  { run: 'POST /meters {"device":"$name","metric":"level","role":"grid"}', shows: 'but $name:level has' },
  anyName('meter remove $name:level', '$name:level has no role'),
  anyName('POST /meters/remove {"device":"$name","metric":"level"}', '$name:level has no role'),

  { run: 'note add $name $tag', shows: '$tag', in: 'GET /notes?device=$name' },
  { run: 'POST /notes {"device":"$name","text":"$tag"}', shows: '$tag', in: 'GET /notes?device=$name' },
  { run: 'note list $name --json', shows: '"device":"$name"' },
  { run: 'GET /notes?device=$name', shows: '"device":"$name"' },

  pinned(`POST /boards {"name":"$tag",${TILE}}`, `${TILE},"isRemoved":false`),
  pinned(`POST /boards/$board/pin {${CHART}}`, `${CHART},"isRemoved":false`),
  { run: `POST /boards/$board/move {${CHART},"position":0}`, shows: '^{}' },
  pinned(`POST /boards/$board/unpin {${CHART}}`, `^(?!.*${CHART})`),

  {
    run: 'store import $file --device $name',
    shows: 'imported',
    in: 'POST /data/export {"device":["$name"]}',
    unknown: false,
  },
  { run: 'data delete --device $name --metric level --value $level --dry-run --json', shows: '"devices":\\["$name"' },
  { run: 'POST /data/delete {"device":["$name"],"value":$level,"dryRun":true}', shows: '"devices":\\["$name"' },
  { run: 'device rename $name $tag --dry-run', shows: 'its topics as $own\\.' },
  { run: `POST ${DEVICE}/rename {"to":"$tag","dryRun":true}`, shows: 'its topics as $own\\.' },
  { run: 'device merge $name spare --interleave --dry-run', shows: '(appears as $name|sensor $name is revoked)\\.' },
  {
    run: `POST ${DEVICE}/merge {"to":"spare","interleave":true,"dryRun":true}`,
    shows: '(appears as $name|sensor $name is revoked)\\.',
  },

  anyName('flash $card --name $name --reprovision', '"node":"$own"', native),
  anyName('time serve --device $name', '"device":"$own","password":"$password"', native),
  anyName('decode zigbee2mqtt/lamp {"level":1} --account $name', 'home/$own\\.lamp', native),
  // The input rule must name its metric `$tag.level`, so that it does not overwrite the device's own `level`.
  anyName('input add $tag --device $name --sample {"level":1} --dry-run', 'home/$name\n.*$tag\\.level'),
  anyName('POST /inputs/add {"rule":{"topic":"$tag","device":"$name"},"sample":"1","dryRun":true}', '"device":"$own"'),
  // These two routes take the name in the device's MQTT topics ($own). The CLI looks that name up before it calls them.
  anyName('POST /v1/admin/device-passwords {"device":"$own"}', '"$password"', native),
  anyName(
    'POST /v1/admin/device-certificates {"device":"$own","issue":1,"validDays":1,"publicKey":$key}',
    'CN=$own\\b',
    native,
  ),
  // The result is empty for every real device: only `lattice doctor` sends probe readings, and it makes up their device names.
  anyName('GET /v1/store/probes?device=$name', '^{"marks":\\[\\],"buckets":0}$'),

  ...['polling', 'polling/preview'].map((path) =>
    anyName(`POST ${DEVICE}/${path} {"kind":"http","url":"","everyMs":1000}`, 'ACCOUNT_EXISTS', native),
  ),
  anyName(
    `POST /data/import {"name":"a.csv","contentBase64":"${btoa('time,level\n2026-01-01,1')}","options":{"device":"$name"},"dryRun":true}`,
    '"device":"$name"',
  ),
  anyName(`POST ${DEVICE}/install-line {}`, '$name is not a Pi|/pi/$own/', native),
  { run: `GET ${DEVICE}/setup`, shows: '$name is not a Pi' },
  { run: `POST ${DEVICE}/setup {}`, shows: '$name is not a Pi' },
  { run: 'device add $name', shows: 'ACCOUNT_EXISTS', unknown: false, ...native },
  { run: `POST ${DEVICE} {}`, shows: 'ACCOUNT_EXISTS', unknown: false, ...native },
  {
    run: 'device acl $name --subscribe $tag',
    shows: '"$own",(?:"record":)?{[^}]*$tag',
    in: 'GET /v1/admin/accounts',
    ...native,
  },
  { run: `POST ${DEVICE}/acl {"subscribe":["$tag"]}`, shows: '"username":"$own".*$tag', ...native },
  { run: `POST ${DEVICE}/poll-settings {}`, shows: 'not polled|has no account', ...native },
  ...['label {"change":{},', 'remove {"dryRun":true,', 'lock-out {"dryRun":true,'].map((start) => ({
    run: `POST /device-selection/${start}"devices":["$name"]}`,
    shows: '"devices":\\["$name"',
    ...native,
  })),
  { run: 'device rotate $name --json', shows: '"username":"$own"', ...native },
  { run: `POST ${DEVICE}/rotate {}`, shows: '"username":"$own"', ...native },
  {
    run: 'POST /device-passwords {"devices":["$name"]}',
    shows: '"username":"$own"',
    unknown: 'skipped":\\["',
    ...native,
  },
  { run: 'device lock-out $name --undo', shows: `${TOPIC}/access`, in: 'MQTT' },
  removes('device remove $name --yes'),
  removes(`DELETE ${DEVICE}`, { isRepeat: true }),
  removes(`DELETE /api/gateway${DEVICE}`, { isRepeat: true }),
];

/**
 * Commands and routes that are exempt from the check that USES is complete. They look as if they take a device name, because they mention
 * devices or have a field such as `ids`, but they do not take the name of one of the site's devices.
 */
export const NO_NAMES = [
  // Takes the name in a message, as the decoder gives it.
  'GET /decode/name',
  // Filters by the present names that a page shows.
  'GET /alerts/active',
  // Writes whole account records, whose scopes hold patterns.
  'POST /v1/admin/accounts',
  // A waiting Pi is no device yet, and goes by its serial number.
  ...['device waiting', 'device approve', 'device reject'],
  'up',
  'serve',
  'sim',
  'shim',
  'detect',
  'key rotate',
  'key reset',
  'hub invite',
  'hub quota',
  'hub sites',
  'device list',
  // Takes its names in a file, and sends them to POST /device-rows.
  'device import',
  'location rename',
  'POST /dead-letters/replay',
  'POST /dead-letters/discard',
  'POST /gaps/acknowledge',
  // These match present names in a snapshot; see test/cli/offline/restore/restore-readings.long.test.ts.
  'restore',
  'POST /restore/readings',
  'POST /restore/readings/audit',
  // These take device patterns that limit what a user may see. The patterns are stored as typed, and matched to devices only on access.
  'user add',
  'user set',
  'user invite',
  'sso allow',
  'POST /users',
  'POST /users/x',
  'POST /invitations',
  'POST /sso',
  'POST /sso/allow',
];
