import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';

const SCRIPT = join(import.meta.dirname, '../../../firmware-shim/flash/card/status.sh');
const MOCKS = {
  systemctl: 'case $2 in is-failed) [ -n "$FAILED" ];; is-active) [ -z "$STOPPED" ];; *) echo "$STATUS";; esac',
  ip: 'echo "$ADDRESS"',
  journalctl: 'echo "log of $*"; echo "password: hunter2"; echo "token: hunter2"',
  sync: '',
};
let folder: string;
beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), 'lattice-status-'));
  for (const [name, body] of Object.entries(MOCKS))
    writeFileSync(join(folder, name), `#!/bin/sh\n${body}\n`, { mode: 0o755 });
});
afterAll(() => rmSync(folder, { recursive: true }));

function report(state: Record<string, string>): string {
  execFileSync('sh', [SCRIPT, folder], { env: { ...state, PATH: `${folder}:${process.env['PATH']}` } });
  return readFileSync(join(folder, 'lattice-status.txt'), 'utf8');
}

it.each<[Record<string, string>, RegExp]>([
  [{ FAILED: '1' }, /^The installation failed.*log of .*lattice-install/s],
  [{ STOPPED: '1' }, /^The shim is not running.*log of .*lattice-shim/s],
  [{ STATUS: 'UNREACHABLE: ENETUNREACH' }, /^The Pi has no network address.*log of .*wpa_supplicant/s],
  [{ STATUS: 'UNREACHABLE: mqtt://pi:hunter2@hub', ADDRESS: 'eth0 UP' }, /^No broker is reachable.*\/\/hub.*eth0 UP/s],
  [{ STATUS: 'Waiting for approval as pi-a1, with the id 3f9a.' }, /^The Pi waits for approval.*the id 3f9a/s],
  [{ STATUS: 'ENROLMENT_REFUSED: The enrolment token was revoked.' }, /^The site refused to enrol.*was revoked/s],
  [{ STATUS: 'AUTH_FAILED: rejected' }, /^The broker rejected the device password/],
  [{ STATUS: 'AUTH_FAILED: rejected the client certificate' }, /^The broker rejected the client certificate/],
  [{ STATUS: 'CERTIFICATE_INVALID: has an expired certificate' }, /^The broker's certificate has expired/],
  [{ STATUS: 'CERTIFICATE_INVALID: is not valid yet' }, /^The Pi's clock is behind/],
  [{ STATUS: 'CERTIFICATE_INVALID: (wrong CA, or another site)' }, /^The CA on this card did not sign/],
  [{ STATUS: 'CERTIFICATE_INVALID: for another host' }, /^The TLS handshake failed.*for another host/s],
])('explains %j without secrets', (state, reason) => {
  const text = report(state);
  expect(text).toMatch(reason);
  expect(text).not.toContain('hunter2');
});

it('does not write to the card while the summary is unchanged', () => {
  const first = report({ STATUS: 'Connected to mqtt://one' });
  expect(first).toMatch(/^Connected to a broker/);
  expect(report({ STATUS: 'Connected to mqtt://two' })).toBe(first);
});
