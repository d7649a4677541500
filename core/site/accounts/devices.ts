import type { AccountChange, Grants } from '../../auth/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { type Clock, delay } from '../../base/time/index.ts';
import { discoveryFilters, MESH_ROOT, meshTopic } from '../../protocol/index.ts';
import type { AccountEditor } from './editor.ts';

/** Records the details in the audit log, then runs the action. */
export type Audit = <T>(details: Record<string, string | number>, action: () => Promise<T>) => Promise<T>;

type Certificate = { fingerprint: string; expiresAt: string; expiresMs: number };

export interface IssueOptions<C extends Certificate> {
  audit: Audit;
  /** Runs before anything is changed, so that its failure leaves the account as it was. */
  certify?: (issue: number) => Promise<C | undefined>;
}

/** New credentials replace a device's certificate. */
const ISSUED = {
  role: 'device',
  isRemoved: false,
  certificate: undefined,
  certificateExpiry: undefined,
  isUnsaved: undefined,
} as const;

/** Returns an issue number (a credential's creation time, in Unix seconds) above all of the device's earlier ones. */
function nextIssue({ directory: { records, lockOuts }, clock }: AccountEditor, device: string): number {
  return Math.max(nowS(clock), records.get(device)?.issue ?? 0, lockOuts.get(device) ?? 0) + 1;
}

type NewDevice = Partial<AccountChange> & { acl: Grants; ownName?: string; kind?: string | undefined };

/**
 * The change that creates a device account. Its password's issue number (creation time in Unix seconds) is `atS`, or higher to escape
 * earlier revocations. With `isUnsaved`, it completes an account that an import has begun. Throws USAGE, ACCOUNT_EXISTS.
 */
export function additionOf(editor: AccountEditor, device: string, options: NewDevice, atS = nowS(editor.clock)) {
  if (!options.isUnsaved) editor.assertAvailable(device);
  // The two would share one history, and commands for this name would go to the renamed device's login.
  if ((options.ownName ?? device) !== device)
    throw new LatticeError('ACCOUNT_EXISTS', `${options.ownName} has been renamed to ${device}.`);
  const { records, lockOuts } = editor.directory;
  const issue = Math.max(atS, records.get(device)?.issuedSince ?? 0, lockOuts.get(device) ?? 0);
  const { acl, httpKind, poll, kind } = options;
  return { ...ISSUED, issue, acl, httpKind, poll, isReceiver: kind === 'openmqttgateway' || undefined };
}

/** Creates a device account, and resolves with its password's issue number. Throws like `additionOf`. */
export function addDevice<C extends Certificate>(
  editor: AccountEditor,
  device: string,
  options: IssueOptions<C> & NewDevice,
) {
  return issueCredentials(editor, device, additionOf(editor, device, options), options);
}

/** Like `rotateDevice`, without certificates. Resolves with the issue number of each device. */
export async function rotateDevices(editor: AccountEditor, devices: readonly string[]): Promise<number[]> {
  const issues = devices.map((device) => nextIssue(editor, device));
  await editor.writeAll(
    devices.map((device, at) => [device, { ...ISSUED, issue: issues[at], issuedSince: issues[at] }]),
  );
  await untilIssue(editor.clock, Math.max(0, ...issues));
  return issues;
}

/** Issues new credentials for the device, and revokes its earlier passwords and certificates. */
export function rotateDevice<C extends Certificate>(editor: AccountEditor, device: string, options: IssueOptions<C>) {
  const issue = nextIssue(editor, device);
  return issueCredentials(editor, device, { issue, issuedSince: issue }, options);
}

async function issueCredentials<C extends Certificate>(
  editor: AccountEditor,
  device: string,
  change: Partial<AccountChange> & { issue: number },
  { audit, certify }: IssueOptions<C>,
): Promise<{ issue: number; certificate: C | undefined }> {
  const { issue } = change;
  const certificate = await certify?.(issue);
  const details = { site: editor.site, device, ...(certificate && { certificateExpiresAt: certificate.expiresAt }) };
  await audit(details, async () => {
    const certificateExpiry = certificate && { issue, atMs: certificate.expiresMs };
    const certified = { certificate: certificate?.fingerprint, certificateExpiry };
    await editor.write(device, { ...ISSUED, ...change, ...certified });
    await untilIssue(editor.clock, issue);
  });
  return { issue, certificate };
}

/** Revokes the device's access, and clears its retained messages and live state. */
export async function removeDevice(editor: AccountEditor, device: string): Promise<void> {
  await untilIssue(editor.clock, await revokeDevices(editor, [device]));
}

/**
 * Removes the devices' accounts, and returns the latest revocation time in Unix seconds. The caller must wait for that time with
 * `untilIssue`; one wait can cover several calls.
 */
export async function revokeDevices(editor: AccountEditor, devices: readonly string[]): Promise<number> {
  const changes = devices.map((device): [string, AccountChange] => {
    const issue = nextIssue(editor, device);
    const issues = { issue, issuedSince: issue, removedIssue: issue };
    return [device, { role: 'device', isRemoved: true, certificate: undefined, ...issues }];
  });
  await editor.writeAll(changes);
  await forgetDevices(editor, devices);
  return Math.max(0, ...changes.map(([, { issue = 0 }]) => issue));
}

/** Clears the devices' retained messages and live state. */
export async function forgetDevices(editor: AccountEditor, devices: readonly string[]): Promise<void> {
  if (devices.length === 0) return;
  const { site } = editor;
  const filters = devices.flatMap((device) => [`${MESH_ROOT}/${site}/${device}/#`, ...discoveryFilters(site, device)]);
  const topics = new Set((await editor.retained(filters)).flatMap((messages) => [...messages.keys()]));
  await Promise.all([...topics].map((topic) => editor.publish(topic, '', true)));
  await publishRemovals(editor, devices);
}

/**
 * Publishes a `removed` message for each device. It goes to every broker, so that gateways receive it after the device's last readings,
 * whichever broker has those queued.
 */
export async function publishRemovals(editor: AccountEditor, devices: readonly string[]): Promise<void> {
  const { site } = editor;
  await Promise.all(devices.map((device) => editor.publish(meshTopic(site, device, 'removed'), '{}', false)));
}

function nowS(clock: Clock): number {
  return Math.floor(clock.wallMs() / 1_000);
}

/**
 * Waits until the clock reaches `issue` (a creation time in Unix seconds), because `flash` and `lock-out` date passwords and
 * revocations by the clock.
 */
export function untilIssue(clock: Clock, issue: number): Promise<void> {
  return delay(clock, Math.min(2_000, Math.max(0, issue * 1_000 - clock.wallMs())));
}
