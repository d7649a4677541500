import { OnDemandTimer } from '../../../core/base/time/index.ts';
import { answerSecrets } from '../../../core/device/link/index.ts';
import { meshTopic, SIMULATOR, shardOf } from '../../../core/protocol/index.ts';
import { follow } from '../../cluster/coordination/index.ts';
import { recordIn } from '../../collections/index.ts';
import { isEntitled } from '../../metrics/index.ts';
import type { Needs } from '../../wiring/index.ts';
import { decrypted, idOf, placeOf, SECRET_RECORDS, type StoredSecret } from './collection.ts';

export const NEEDS = [
  'authenticator',
  'broker',
  'cluster',
  'collections',
  'devices',
  'fleet',
  'owns',
  'shards',
  'state',
] as const;
export type Given = Needs<(typeof NEEDS)[number]>;

/** Gathers the changes of one `apply` or bulk edit, so that a program starts again once. */
const NOTICE_DELAY_MS = 1_000;
/** The manufacturers in the `meta` of what can run a program. */
const HOSTS = ['lattice-shim', 'lattice-mesh', SIMULATOR];

/** The beginnings of the ids of a device's secrets, the one that wins last. Only what operators have set entitles it to a profile's. */
export function sourcesOf({ devices: { labels }, fleet: { edits, names }, state }: Given, device: string): string[] {
  // Records follow their device's rename a little later.
  const move = names.moveOnto(device, -1);
  const former = move?.kind === 'rename' && edits.moving(move.from) === move ? [move.from] : [];
  const labelled = [device, ...former].find(labels.labelOf) ?? device;
  const facts = { location: labels.locationOf(labelled), attributes: labels.attributesOf(labelled) };
  const profiles = state.profiles
    .of(device)
    .filter((profile) => [device, ...former].some((name) => isEntitled(profile, name, facts)));
  return [
    ...profiles.toReversed().map(({ name }) => idOf({ profile: name })),
    ...[...former, device].map((name) => idOf({ device: name })),
  ];
}

/** Answers the requests of this gateway's devices, and tells them when to ask again. Returns a function that stops it. */
export function deliverSecrets(site: Given): () => void {
  const { config, clock, log, authenticator, broker, cluster, devices, owns, shards, state } = site;
  const stopped = new AbortController();
  const byOwner = new Map<string, Map<string, StoredSecret | undefined>>();
  let isCurrent = false;
  const hasProfileSecrets = (): boolean => state.profiles.all.some(({ name }) => byOwner.has(idOf({ profile: name })));

  broker.onSecretsRequest = ({ site: of, device: login }, payload) => {
    const device = devices.nameOf(login);
    // An answer without a secret would make the device delete it. An unanswered device keeps what it has, and asks again.
    const isLoaded = isCurrent && shards.settings.isOpen && state.profiles.isLoaded;
    if (of !== config.site || !isLoaded || devices.ownName(device) !== login) return;
    const secrets = () =>
      Object.fromEntries(
        sourcesOf(site, device)
          .flatMap((owner) => [...(byOwner.get(owner) ?? [])])
          .map(([name, stored]) => [name, stored && decrypted(stored, config)])
          .filter(([, value]) => value !== undefined),
      );
    const answer = answerSecrets(payload, (issue) => authenticator.devicePasswords(login, issue), secrets);
    if (answer !== undefined) broker.send(meshTopic(of, login, '$secrets'), Buffer.from(answer));
  };

  /** Undefined stands for every device. */
  let due = new Set<string | undefined>();
  const timer = new OnDemandTimer(clock, NOTICE_DELAY_MS, async () => {
    const names = due.has(undefined) ? devices.names() : ([...due] as string[]);
    due = new Set();
    for (const device of names) {
      const login = devices.ownName(device);
      if (!owns(shardOf(config.site, login)) || !HOSTS.includes(devices.entry(device)?.meta?.manufacturer ?? ''))
        continue;
      // Ignores a failure, since a device also asks on each connection, and from time to time.
      await broker.publish(meshTopic(config.site, login, '$secrets'), '', false, 0).catch(() => {});
    }
  });
  const notify = (device: string | undefined): void => {
    due.add(device);
    timer.arm();
  };
  state.profiles.onChange((device) => hasProfileSecrets() && notify(device));
  void follow({ group: cluster.agreement.coordinator, clock, log }, { prefix: SECRET_RECORDS.prefix }, stopped.signal, {
    unloaded: 'wait',
    saved: () => {
      isCurrent = false;
    },
    current({ records, changed, isReload }) {
      // After a restart, `changed` omits the records that this gateway's saved copy already had.
      for (const key of isReload ? new Set([...changed, ...records.keys()]) : changed) {
        const { name, ...owner } = placeOf(key.slice(SECRET_RECORDS.prefix.length));
        const own = byOwner.getOrInsertComputed(idOf(owner), () => new Map());
        if (records.has(key)) own.set(name, recordIn(SECRET_RECORDS, records.get(key)?.value));
        else if (own.delete(name) && own.size === 0) byOwner.delete(idOf(owner));
        notify(owner.device);
      }
      isCurrent = true;
    },
  });
  return () => {
    stopped.abort();
    timer.cancel();
  };
}
