import { afterAll, beforeAll, expect, test } from 'vitest';
import { describeWithPeers } from '../../support/peers.ts';
import { startGroup, type TestGroup } from '../group/stores.ts';
import { ask, sendLines, startEmbedded, startInfluxd, type TestServer } from '../servers.ts';
import { askAll } from './answers.ts';

const LINES = `cpu,host=a,region=x value=1,n=1i 1000000000
cpu,host=a,region=y value=5 2000000000
cpu,host=b,region=x value=5 2000000000
cpu,host=c value=3 61000000000
cpu,region=a value=9 62000000000
gpu,host=b,region=y value=2 1000000000
disk,path=root value=4 1000000000
bare value=1 1000000000`;

const MEASUREMENTS = [
  ...['host !~ /a/', 'host !~ /z/', "host != 'a'", 'host =~ /a/', 'host =~ /.*/', "host = ''", "host != ''"],
  ...["host = 'c' AND region = 'y'", "host = 'c' OR path = 'root'", "(host != 'a' OR path =~ /r/) AND _name != 'disk'"],
  ...['_name =~ /pu/', "nope != 'a'", "value = 'a'", 'value > 1', 'host = 1', 'host = region'],
].map((where) => `SHOW MEASUREMENTS WHERE ${where}`);

/** Conditions on `value` are left out: influxd 1.6 ignores them, unlike 1.8. ../influxql/schema.test.ts covers them. */
const TAG_VALUES = ["region != 'x'", "host = 'a' OR region = 'y'", 'host !~ /a/'].map(
  (where) => `SHOW TAG VALUES WITH KEY IN (host, region) WHERE ${where}`,
);

/**
 * Time ranges that match only some series are left out, since influxd filters SHOW SERIES by shard, not by point.
 * ../influxql/schema.test.ts covers them, and the warnings.
 */
const CONDITIONS = [
  ...['MEASUREMENTS', 'SERIES', 'TAG KEYS', 'TAG VALUES WITH KEY = host'].flatMap((what) =>
    [
      'WHERE time > 0',
      "WHERE host = 'a' AND time >= 1s AND time < 1m",
      'WHERE n > 0',
      "WHERE host > 'a'",
      'ORDER BY host',
    ].map((rest) => `SHOW ${what} ${rest}`),
  ),
  'SHOW SERIES WHERE time > 1000w',
  'SHOW SERIES WHERE time > 0 LIMIT 2 OFFSET 1',
  // These two statements are written as Grafana sends them.
  'SHOW TAG VALUES FROM "cpu" WITH KEY = "host" WHERE ("region"::tag =~ /^x$/) AND time >= 0ms and time <= 90000ms',
  'SHOW MEASUREMENTS WITH MEASUREMENT =~ /(?i)c/ WHERE "host" = \'a\' LIMIT 100',
];

/** Deliberate differences, which ../influxql/schema.test.ts covers. */
const DIFFERENT = [
  // influxd estimates 0 for a database that does not exist.
  /(SERIES|MEASUREMENT) +CARDINALITY ON nope/,
  // influxd counts nothing under a time condition, and under != it counts fewer values than its SHOW TAG VALUES lists.
  /TAG VALUES .* WHERE (time|region !=)/,
];

const CARDINALITIES = ['SERIES', 'MEASUREMENT', 'TAG KEY', 'FIELD KEY', 'TAG VALUES']
  .flatMap((of) => {
    const key = of === 'TAG VALUES' ? 'WITH KEY =~ /host|region/' : '';
    return ['', 'EXACT'].flatMap((exact) =>
      [
        ...[key, `ON db ${key}`, `ON nope ${key}`, `FROM cpu ${key}`, `FROM /pu/ ${key}`, `FROM nope ${key}`],
        ...[`${key} WHERE host = 'b'`, `${key} WHERE region != 'x'`, `${key} WHERE time > 0`],
        ...[`${key} GROUP BY host`, `FROM cpu ${key} GROUP BY *`, `${key} LIMIT 1`, `${key} LIMIT 1 OFFSET 1`],
      ].map((rest) => `SHOW ${of} ${exact} CARDINALITY ${rest}`),
    );
  })
  .filter((statement) => !DIFFERENT.some((pattern) => pattern.test(statement)));

const INTO = [
  'top(value, host, 2) INTO $ FROM cpu',
  'top(value, host, 4) INTO $ FROM cpu',
  'bottom(value, host, region, 3) INTO $ FROM cpu',
  'top(value, host, 2) INTO $ FROM cpu GROUP BY region',
  'top(value, host, 2), region INTO $ FROM cpu',
  'top(value, 2) INTO $ FROM cpu',
  'top(value, host, 1) INTO $ FROM cpu WHERE time >= 0 AND time < 2m GROUP BY time(1m)',
  'top(max, host, 3) INTO $ FROM (SELECT max(value) FROM cpu GROUP BY host)',
].flatMap((text, at) => [`SELECT ${text.replace('$', `copies..t${at}`)}`, `SELECT * FROM copies..t${at} GROUP BY *`]);

const CREATE = [
  ...['.', '..', '', 'a/b', 'a\\\\b', 'a\\nb', '...', 'é b'].map((name) => `CREATE DATABASE "${name}"`),
  'CREATE DATABASE bad WITH NAME "."',
  'SHOW RETENTION POLICIES ON bad',
  'CREATE RETENTION POLICY ".." ON db DURATION 1d REPLICATION 1',
  ...['WITH DURATION 1d', 'WITH DURATION 24h', 'WITH DURATION 2d', 'WITH NAME autogen', 'WITH NAME other', ''].map(
    (options) => `CREATE DATABASE one ${options}`,
  ),
  'SHOW RETENTION POLICIES ON one',
  'CREATE DATABASE two WITH DURATION 1d NAME p',
  'CREATE DATABASE two WITH DURATION 1d NAME p',
  'CREATE DATABASE two WITH DURATION 1d',
  'CREATE RETENTION POLICY q ON two DURATION 1d REPLICATION 1',
  'CREATE DATABASE two WITH DURATION 1d NAME q',
  'DROP RETENTION POLICY p ON two',
  'DROP RETENTION POLICY q ON two',
  'CREATE DATABASE two WITH DURATION 3d NAME r',
  'SHOW RETENTION POLICIES ON two',
];

describeWithPeers('a store and a group answer schema statements as influxd does', ['influxd'], () => {
  let influxd: TestServer;
  let embedded: TestServer;
  let group: TestGroup;
  let urls: string[];

  beforeAll(async () => {
    [influxd, embedded, group] = await Promise.all([
      startInfluxd(),
      startEmbedded(),
      startGroup(2, { copies: 1, placedBy: 'host' }),
    ]);
    urls = [influxd.url, embedded.url, group.urls[0] as string];
    for (const url of urls) {
      await ask(url, { q: 'CREATE DATABASE db; CREATE DATABASE copies' });
      expect(await sendLines(url, 'db', LINES)).toEqual({ status: 204, text: '' });
    }
  });
  afterAll(() => Promise.all([influxd?.stop(), embedded?.stop(), group?.stop()]));

  test.each(Object.entries({ MEASUREMENTS, TAG_VALUES, CONDITIONS, CARDINALITIES, INTO, CREATE }))(
    '%s',
    async (_, statements) => {
      const [expected = [], ...actual] = await Promise.all(
        urls.map(async (url) => {
          const answers: string[] = [];
          // Send the statements one at a time, because askAll repeats the statements of a batch that fails.
          for (const one of statements) answers.push(`${one}: ${JSON.stringify(await askAll(url, 'db', [one]))}`);
          return answers;
        }),
      );
      for (const answers of actual) expect(answers).toEqual(expected);
    },
  );
});
