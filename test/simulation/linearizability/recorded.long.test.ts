import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { CONFORMANCE, describeRecorded } from '../../support/datadriven.ts';
import { checkHistory, explainHistory, kvModel, registerModel } from './index.ts';
import { kvHistory, registerHistory } from './recorded.ts';

/** Third-party recordings of real stores, kept outside the repository. */
const FOLDER = join(CONFORMANCE, 'linearizability');

const read = (path: string): string => readFileSync(join(FOLDER, path), 'utf8');

describeRecorded('the verdicts of recorded histories', 'linearizability', () => {
  it('of one register of etcd: 69 of 69', () => {
    const verdicts = read('etcd-register/verdicts.tsv').trimEnd().split('\n');
    const wrong = verdicts
      .map((line) => line.split('\t') as [string, string])
      .filter(
        ([file, verdict]) => checkHistory(registerModel, registerHistory(read(`etcd-register/${file}`))) !== verdict,
      );
    expect(verdicts).toHaveLength(69);
    expect(wrong).toEqual([]);
  });

  it('of keys that are appended to: 6 of 6', () => {
    const files = readdirSync(join(FOLDER, 'kv'));
    const wrong = files.filter((file) => {
      const expected = file.endsWith('-ok.txt') ? 'linearizable' : 'not-linearizable';
      return checkHistory(kvModel, kvHistory(read(`kv/${file}`))) !== expected;
    });
    expect(files).toHaveLength(6);
    expect(wrong).toEqual([]);
  });

  it('and the violation is shown', () => {
    const text = explainHistory(registerModel, registerHistory(read('etcd-register/etcd_000.log')));
    expect(text).toMatch(/^not-linearizable, \d+ operations/);
    expect(text).toContain('does not fit');
  });
});
