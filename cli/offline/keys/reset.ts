import { resolve } from 'node:path';
import { generatePassword, hashPassword, keyIdOf } from '../../../core/auth/index.ts';
import { io } from '../../../core/base/command/io.ts';
import { duration, oneLine, printResult } from '../../../core/base/command/output.ts';
import { TerminalPrompter } from '../../../core/base/command/prompter.ts';
import { EXIT, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { systemClock as clock, delay } from '../../../core/base/time/index.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';
import * as mesh from '../../../core/site/local-mesh/index.ts';
import { adminAccount } from '../../../gateway/admin/accounts.ts';
import { publishBuiltInUsers } from '../../../gateway/admin/built-in-users.ts';
import { hasUntrackedGrants } from '../../../migrations/accounts.ts';
import { parseGrace } from '../../arguments/duration.ts';
import { confirm, type EditOptions } from '../../clients/edits.ts';
import { awaitHolders, keyHolders } from '../../clients/key-holders.ts';
import { editAccounts } from '../accounts/brokers.ts';
import { auditedOrDeferred } from '../audit-log.ts';
import { type Exposure, exposuresOf } from './exposure.ts';

/*
 * The old site key and the old password of `operator` can each fetch the other's replacement, so neither can go first. One write of
 * secrets.json replaces both, and nodes pass them on together. After a crash, either nothing has changed or the nodes finish by themselves.
 */

const NAMES_SHOWN_MAX = 20;
const RESTART_MS = 60_000;
const RETRY_MS = 500;
const RETRIES_MAX = 40;

/** Exit code 1 if a node that was online has not applied the new secrets in time. */
export async function resetKeys({ data, json, yes, dryRun, grace }: EditOptions & { grace?: number }): Promise<number> {
  const dataDir = resolve(data);
  const old = mesh.readSecrets(dataDir);
  if (old === undefined) throw new LatticeError('USAGE', `${dataDir} has no site key. Run this command on a node.`);
  const graceMs = grace ?? (dryRun ? 0 : await askGrace(yes));
  // Logs in with the site key, because an intruder may have changed the password of `operator`.
  const endpoints = { ...mesh.loadEndpoints(dataDir), ...adminAccount(old.siteKey) };
  const survey = () => editAccounts(data, (admin) => exposuresOf(admin, endpoints, graceMs > 0));
  // After an interrupted run, the nodes may not have restarted with its key yet.
  if (Math.abs(clock.wallMs() - (old.previousSiteKeys?.[0]?.replacedMs ?? 0)) < RESTART_MS) {
    await onceRestarted(survey);
    await awaitHolders(endpoints, await onlineHolders(endpoints), mesh.keyStateOf(old));
  }
  const before = await survey();
  const stops = whatStops(graceMs, before, endpoints.reader !== undefined);
  const preview = `This will stop working:\n${stops.map((line) => `- ${line}\n`).join('')}`;
  if (dryRun)
    return printResult(json, { stops, exposed: before }, `${preview}\nThis will stay exposed:\n${listed(before)}`);
  const first = before.filter(({ kind }) => kind === 'nodes' || kind === 'operators');
  io().stderr.write(`${preview}${first.length > 0 ? `\nCheck these first:\n${listed(first)}\n` : ''}\n`);
  const online = await onlineHolders(endpoints);
  await confirm("Replace the site's secrets?", yes);

  const secrets = await auditedOrDeferred(data, { act: 'key.reset', details: { graceMs } }, async () => {
    const users = await editAccounts(data, (admin) => newUsers(admin, dataDir), {
      groups: ['users'],
      names: mesh.BUILT_IN_USERS,
    });
    return mesh.updateKeys(dataDir, (keys) => mesh.rotatedKeys(keys, clock.wallMs(), graceMs), users);
  });
  io().stderr.write('Saved the new secrets. Waiting up to 2 minutes for the nodes to restart.\n');
  const { username, password, reader } = mesh.credentialsOf(secrets);
  const renewed = { ...endpoints, ...adminAccount(secrets.siteKey) };
  const { pending, isLate } = await awaitHolders(renewed, online, mesh.keyStateOf(secrets));
  const exposed = await onceRestarted(() => finish(renewed, secrets, dataDir, graceMs > 0));
  const link = mesh.loginLink(mesh.consoleOrigin(endpoints) ?? '', secrets);
  const keyId = keyIdOf(secrets.siteKey);
  printResult(
    json,
    { keyId, username, password, reader, console: link, pending, stops, exposed },
    [
      `Replaced the site's secrets. The site key is ${keyId}.`,
      ...(pending.length > 0 ? [`Not applied yet on ${pending.join(', ')}; each catches up when it runs.`] : []),
      `Password of operator: ${password}`,
      ...(reader ? [`Password of reader: ${reader.password}`] : []),
      `Login link: ${link}`,
      'The recovery key of backups has changed. Print the new one: lattice backups --sheet',
      `\nStill exposed:\n${listed(exposed)}`,
    ].join('\n'),
  );
  return isLate ? EXIT.failed : EXIT.ok;
}

/** No answer suits every site: a grace period helps whoever has the old key, and without one every device goes offline. */
async function askGrace(yes: boolean): Promise<number> {
  const choices =
    '0 shuts out whoever has the old key, and takes every device offline until it has a new password. A duration such as 1h lets Pis ' +
    'and library devices renew theirs, but until then the old key logs in as any device.';
  if (yes || !io().stdin.isTTY)
    throw new LatticeError('USAGE', 'Say how long old device passwords keep working, with --grace.', {
      remedy: choices,
    });
  io().stderr.write(`${choices}\n`);
  const prompter = new TerminalPrompter();
  try {
    return parseGrace((await prompter.ask('How long may old device passwords keep working? ')).trim());
  } catch (cause) {
    throw new LatticeError('USAGE', `Nothing was changed. ${messageOf(cause)}`, { cause });
  } finally {
    prompter.close();
  }
}

const onlineHolders = async (endpoints: mesh.Endpoints) =>
  (await keyHolders(endpoints)).filter(({ keyState }) => keyState !== undefined);

function whatStops(graceMs: number, exposed: readonly Exposure[], hasReader: boolean): string[] {
  return [
    'The password of operator, in scripts and in logins saved by `lattice login`, and its recovery code.',
    ...(hasReader ? ['The password of reader, as in a Grafana that uses this account.'] : []),
    'The login link, and every console session.',
    "Unused join tokens, install lines and invitations, and boards' links.",
    graceMs > 0
      ? `Device passwords and upload URLs, in ${duration(graceMs)}. Pis and library devices that connect before then renew theirs.`
      : 'Every device password and upload URL, at once. Each device is offline until you give it a new one.',
    ...(exposed.some(({ kind }) => kind === 'backup-server') ? ['Backups to a server, until you set it again.'] : []),
    'Every connection, for some seconds.',
  ];
}

/** New passwords, dated after every earlier one. */
async function newUsers(admin: AccountEditor, dataDir: string): Promise<mesh.BuiltInUsers> {
  const { directory } = admin;
  const saved = mesh.readSecrets(dataDir);
  const renewed = async (username: 'operator' | 'reader') => {
    const password = generatePassword();
    let record = directory.records.get(username);
    if (record && hasUntrackedGrants(record))
      record = await admin.write(username, { role: record.role, isRemoved: record.isRemoved });
    const lastMs = Math.max(record?.updatedMs ?? 0, saved?.[username]?.updatedMs ?? 0);
    const updatedMs = Math.max(Math.round(clock.wallMs()), lastMs + 1);
    const resets = (saved?.[username]?.resets ?? 0) + 1;
    return { username, password, passwordHash: await hashPassword(password), updatedMs, resets };
  };
  const isRemoved = directory.records.get('reader')?.isRemoved;
  return {
    operator: await renewed('operator'),
    reader: { ...(await renewed('reader')), ...(isRemoved && { isRemoved }) },
  };
}

/**
 * Puts the new passwords in force. An intruder could act until the last node had restarted, so it then checks that they still are, and
 * lists the exposures again.
 */
async function finish(
  endpoints: mesh.Endpoints,
  secrets: mesh.MeshSecrets,
  dataDir: string,
  hasGrace: boolean,
): Promise<Exposure[]> {
  await editAccounts(
    dataDir,
    ({ site }, clients) => publishBuiltInUsers(clients, { site, siteKey: secrets.siteKey }, secrets),
    {},
  );
  await mesh.saveEndpoints(dataDir, { ...mesh.loadEndpoints(dataDir), ...mesh.credentialsOf(secrets) });
  return editAccounts(dataDir, async (admin) => {
    const exposed = await exposuresOf(admin, endpoints, hasGrace);
    const present = [...mesh.accountsOf(mesh.readSecrets(dataDir) ?? secrets), ...admin.directory.users.values()];
    for (const { username, passwordHash } of mesh.accountsOf(secrets))
      if (present.some((user) => user.username === username && user.passwordHash !== passwordHash))
        throw new Error(`Someone else has changed the password of ${username}.`);
    return exposed;
  });
}

async function onceRestarted<T>(work: () => Promise<T>): Promise<T> {
  for (let retries = 0; ; retries++) {
    try {
      return await work();
    } catch (cause) {
      if (retries < RETRIES_MAX) await delay(clock, RETRY_MS);
      else
        throw new LatticeError(
          'UNREACHABLE',
          `The new secrets are saved, but could not be confirmed: ${messageOf(cause)}`,
          { cause, remedy: 'When the site runs, repeat this command.' },
        );
    }
  }
}

function listed(exposures: readonly Exposure[]): string {
  const lines = exposures.map(({ names, risk, remedy }) => {
    const more = names.length > NAMES_SHOWN_MAX ? `, and ${names.length - NAMES_SHOWN_MAX} more (see --json)` : '';
    const shown = names.slice(0, NAMES_SHOWN_MAX).map((name) => oneLine(name));
    return `- ${risk}${shown.length > 0 ? `\n  ${shown.join(', ')}${more}` : ''}\n  ${remedy}`;
  });
  return lines.join('\n');
}
