import type { FastifyInstance, FastifyRequest } from 'fastify';
import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Profile } from '../../../core/operations/profiles.ts';
import { type ListedSecret, SECRETS, type Secret, secretSchema } from '../../../core/operations/secrets.ts';
import { actorOf, router } from '../../api/index.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { type Section, section } from '../../collections/index.ts';
import { vouchedSelector } from '../../metrics/index.ts';
import { defineFeature } from '../../wiring/index.ts';
import { decrypted, encrypted, idOf, placeOf, SECRET_RECORDS, type StoredSecret } from './collection.ts';
import { deliverSecrets, type Given, NEEDS, sourcesOf } from './delivery.ts';

/** For one device or profile. A device gets all of its secrets in one MQTT message. */
const OWNER_MAX = { secrets: 32, bytes: 32_768 };

/** Write-only secrets, which only the programs of their devices can read. */
export const secrets = defineFeature({
  name: 'secrets',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => routes(app, site), sections: [sectionOf(site)], stop: deliverSecrets(site) }),
});

/** Why no device can get this profile's secrets, if none can. */
function faultOf(
  name: string,
  profile: Pick<Profile, 'devices' | 'exclude' | 'where'> | undefined,
): string | undefined {
  if (profile === undefined) return `There is no profile named ${name}.`;
  if (vouchedSelector(profile) !== undefined) return undefined;
  return `The profile ${name} selects only by model or firmware, which any device can claim. For secrets, add names, a location or an attribute.`;
}

function routes(app: FastifyInstance, site: Given): void {
  const { config, clock, collections, devices, state } = site;
  const [route, records] = [router(app), collections.of(SECRET_RECORDS)];
  const profileFault = (name: string) =>
    faultOf(
      name,
      state.profiles.all.find((one) => one.name === name),
    );
  const listed = (id: string, stored: StoredSecret): ListedSecret => {
    const place = placeOf(id);
    const { device = '', profile } = place;
    const waits = devices.has(device) ? undefined : `It waits for a device named ${device}.`;
    const unreadable = decrypted(stored, config) === undefined ? 'It cannot be decrypted. Set it again.' : undefined;
    return {
      ...place,
      by: stored.by,
      atMs: stored.atMs,
      warning: unreadable ?? (profile ? profileFault(profile) : waits),
    };
  };

  route(SECRETS.list, async ({ query: { device } }) => {
    if (device === undefined) return [...(await records.read()).records].map((entry) => listed(...entry));
    await devices.labels.catchUp();
    const found = await Promise.all(sourcesOf(site, device).map((owner) => records.read({}, owner)));
    const all = found.flatMap((each) => [...each.records].map((entry) => listed(...entry)));
    return [...new Map(all.map((one) => [one.name, one])).values()];
  });
  route(SECRETS.set, async ({ body: { value, ...place }, user }, request) => {
    const { device, profile, name } = place;
    const isFormerName = device !== undefined && !devices.has(device) && devices.nameOf(device) !== device;
    const fault = profile ? profileFault(profile) : isFormerName && `${device} is now named ${devices.nameOf(device)}.`;
    if (fault) throw new LatticeError('USAGE', fault);
    const [id, act] = [idOf(place, name), { act: SECRETS.set.audit, details: detailsOf(place, request) }];
    const stored = await records.change(id, act, async (_, { entryOf }) => {
      await entryOf(SECRET_RECORDS.head as string);
      const others = [...(await records.read({}, idOf(place))).records].filter(([other]) => other !== id);
      assertRoom([value, ...others.map(([, other]) => decrypted(other, config) ?? '')]);
      return { encrypted: encrypted(value, config), by: user, atMs: Math.round(clock.wallMs()) };
    });
    return listed(id, stored);
  });
  route(SECRETS.remove, async ({ body }, request) => {
    const act = { act: SECRETS.remove.audit, details: detailsOf(body, request) };
    await records.change(idOf(body, body.name), act, (_, { modRevision }) => {
      if (modRevision > 0) return undefined;
      throw new LatticeError(
        'USAGE',
        `${body.device ?? `The profile ${body.profile}`} has no secret named ${body.name}.`,
      );
    });
  });
}

const detailsOf = ({ device = '', profile, name }: Omit<Secret, 'value'>, request: FastifyRequest): Act['details'] => ({
  ...(profile ? { profile } : { device }),
  name,
  ...actorOf(request),
});

function assertRoom(values: string[]): void {
  const { secrets, bytes } = OWNER_MAX;
  if (values.length > secrets || Buffer.byteLength(values.join('')) > bytes)
    throw new LatticeError('USAGE', `A device or a profile may have ${secrets} secrets, of ${bytes} bytes in all.`);
}

function sectionOf({ config, collections }: Given): Section {
  return section({
    key: 'secrets',
    follows: ['profiles'],
    schema: secretSchema,
    idOf: (secret) => idOf(secret, secret.name),
    read: async () =>
      [...(await collections.of(SECRET_RECORDS).read()).records].flatMap(([id, stored]) => {
        const value = decrypted(stored, config);
        return value === undefined ? [] : { ...placeOf(id), value };
      }),
    check(secret, plan) {
      const fault = secret.profile && faultOf(secret.profile, plan.after<Profile>('profiles').get(secret.profile));
      if (fault) throw new LatticeError('USAGE', fault);
      return secret;
    },
    checkAll(all) {
      for (const owned of Map.groupBy(all, (secret) => idOf(secret)).values())
        assertRoom(owned.map(({ value }) => value));
    },
    refs: ({ device }) => (device === undefined ? [] : [{ device }]),
    write: (body, call) => call(SECRETS.set, { body }),
    remove: ({ value: _, ...body }, call) => call(SECRETS.remove, { body }),
    isSecret: (path) => path === 'value',
  });
}
