import type { MqttClient } from 'mqtt';
import { z } from 'zod';
import { accountTopic, escapeUsername, parentsOf } from '../../auth/index.ts';
import { tryParseJson } from '../../base/bytes/index.ts';
import { isMeshName, meshTopic } from '../../protocol/index.ts';
import { type AccountScope, applyAccountMessage } from './messages.ts';
import { readAccounts } from './records.ts';
import { readRetainedOnce } from './retained.ts';

/**
 * The accounts that a command needs. A name brings those that could clash with it: `a.b` also selects `a` and `a.b.c`. A command that
 * learns the names later starts with none, and calls `load`.
 */
export interface AccountSelection {
  names?: readonly string[] | undefined;
  groups?: readonly ('users' | 'polled')[] | undefined;
}

/** A broker answers the admin's subscription to this topic with the names in the group. No escaped username begins like this. */
export function groupTopic(site: string, group: string): string {
  return accountTopic(site, `%group:${escapeUsername(group)}`);
}

/**
 * Merges the selected records and lock-outs of one broker into the directory, or all of them without a selection.
 * The client must be logged in as ADMIN_USERNAME.
 */
export async function readSelected(
  client: MqttClient,
  scope: AccountScope,
  selection: AccountSelection | undefined,
): Promise<void> {
  if (selection === undefined) return readAccounts(client, scope);
  const { site } = scope;
  // No account has such a name, and a broker may refuse it as a topic.
  const [names, { groups = [] }] = [(selection.names ?? []).filter((name) => /^\P{Cc}{1,256}$/u.test(name)), selection];
  const questions = [...groups, ...names.map((name) => `${name}.`)].map((group) => groupTopic(site, group));
  const answers = await readRetainedOnce(client, questions);
  const members = questions.map((topic) => tryParseJson(answers.get(topic) ?? '', z.array(z.string())));
  // A list is sent at QoS 0, so it may be dropped. A name in use must not look free then.
  if (members.includes(undefined)) return readAccounts(client, scope);
  const all = new Set([...names, ...names.flatMap(parentsOf), ...members.flatMap((each) => each ?? [])]);
  if (groups.includes('users')) for (const configured of scope.directory.users.keys()) all.add(configured);
  const topics = [...all].flatMap((name) => [
    accountTopic(site, escapeUsername(name)),
    ...(isMeshName(name) ? [meshTopic(site, name, 'access')] : []),
  ]);
  for (const message of await readRetainedOnce(client, topics)) applyAccountMessage(scope, ...message);
}
