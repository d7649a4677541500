import type { AccountRecord } from '../auth/index.ts';
import { discoveryFilters, MESH_ROOT, meshTopic } from '../protocol/index.ts';
import { type Clock, delay } from '../time/index.ts';
import type { AccountEditor } from './editor.ts';

type Issued = Pick<AccountRecord, 'acl' | 'certificate'> & { issue: number };

/** The issue number for a new device, which no earlier removal or lock-out revokes. */
export function firstIssue({ directory: { records, lockOuts }, clock }: AccountEditor, device: string): number {
  return Math.max(nowS(clock), records.get(device)?.issuedSince ?? 0, lockOuts.get(device) ?? 0);
}

/** An issue number above that of every password and certificate so far. */
export function nextIssue({ directory: { records, lockOuts }, clock }: AccountEditor, device: string): number {
  return Math.max(nowS(clock), records.get(device)?.issue ?? 0, lockOuts.get(device) ?? 0) + 1;
}

export async function addDevice(editor: AccountEditor, device: string, issued: Issued): Promise<void> {
  await editor.write(device, { role: 'device', isRemoved: false, certificate: undefined, ...issued });
  await untilIssue(editor.clock, issued.issue);
}

/** Revokes the passwords and certificates with a lower issue number. */
export async function rotateDevice(editor: AccountEditor, device: string, issued: Issued): Promise<void> {
  const { issue, certificate } = issued;
  await editor.write(device, { role: 'device', isRemoved: false, certificate, issue, issuedSince: issue });
  await untilIssue(editor.clock, issue);
}

/** Revokes the device's access, and clears its retained messages and live state. */
export async function removeDevice(editor: AccountEditor, device: string): Promise<void> {
  const { site } = editor;
  const issue = nextIssue(editor, device);
  await editor.write(device, { role: 'device', isRemoved: true, certificate: undefined, issue, issuedSince: issue });
  const retained = await editor.retained([`${MESH_ROOT}/${site}/${device}/#`, ...discoveryFilters(site, device)]);
  const topics = new Set(retained.flatMap((messages) => [...messages.keys()]));
  await Promise.all([...topics].map((topic) => editor.publish(topic, '', true)));
  // At each broker, so that it queues behind the device's last readings on every path to a gateway.
  await editor.publish(meshTopic(site, device, 'removed'), '{}', false);
  await untilIssue(editor.clock, issue);
}

function nowS(clock: Clock): number {
  return Math.floor(clock.wallMs() / 1_000);
}

/** Issue numbers are Unix seconds, and `flash` and `lock-out` take theirs from the clock: it has to catch up first. */
function untilIssue(clock: Clock, issue: number): Promise<void> {
  return delay(clock, Math.min(2_000, Math.max(0, issue * 1_000 - clock.wallMs())));
}
