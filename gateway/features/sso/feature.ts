import type { FastifyInstance, FastifyRequest } from 'fastify';
import { codeOf, LatticeError, messageOf } from '../../../core/base/errors/index.ts';
import { serial } from '../../../core/base/structures/index.ts';
import { SSO, SSO_CALLBACK_PATH, type SsoSettings, type SsoView } from '../../../core/operations/sso.ts';
import type { AccountEditor } from '../../../core/site/accounts/index.ts';
import { editDevices } from '../../admin/index.ts';
import { actorOf, adminAccess, auditedRequest, refuseMasked, router, writeBack } from '../../api/index.ts';
import type { Act } from '../../cluster/audit-log/index.ts';
import { revisionOf, section, type Target } from '../../collections/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';
import { SIGN_ON } from './collection.ts';
import { admit, discover, readmit, reconcile } from './index.ts';
import { RecentLogins } from './recent-logins.ts';

const GROUPS_MAX = 100;
type Next = (old: SsoSettings | undefined) => SsoSettings | undefined;

/** Single sign-on. The gateway talks to the provider, so the console never has the client secret and cannot invent a user. */
export const sso = defineFeature({
  name: 'sso',
  needs: ['admin', 'collections', 'settings'],
  start: (site) => ({ routes: (app) => serve(app, site), sections: [ssoSection(site)] }),
});

/** It is never pruned, since that would remove the provider's users, who may be the only operators. */
const ssoSection = ({ collections }: Needs<'collections'>) =>
  section({
    key: 'sso',
    follows: ['settings'],
    schema: SSO.set.body.extend({ groups: SSO.set.body.shape.groups.default([]) }).strict(),
    read: async () => [(await collections.of(SIGN_ON).get()) ?? []].flat().map((all) => ({ ...all, ...all.provider })),
    async check(given, plan, known) {
      checkGroups(given.groups);
      if (!plan.after('settings').get('')?.['publicUrl']) refuse('Single sign-on needs the setting publicUrl.');
      if (known && known.issuer !== given.issuer) refuse('To replace the provider, run `lattice sso remove` first.');
      await discover(given);
      return given;
    },
    write: (body, call) => call(SSO.set, { body }),
    isSecret: (path) => path === 'clientSecret',
  });

function refuse(reason: string): never {
  throw new LatticeError('USAGE', reason);
}
function checkGroups(groups: SsoSettings['groups']): void {
  if (groups.some(({ role, scope }) => role === 'operator' && scope))
    refuse('An operator sees everything; use the role staff or reader.');
  if (groups.length > GROUPS_MAX) refuse(`At most ${GROUPS_MAX} groups can have access.`);
  if (new Set(groups.map(({ group }) => group)).size < groups.length) refuse('A group is listed twice.');
}
const configured = (settings?: SsoSettings): SsoSettings =>
  settings ?? refuse('No provider is set; see `lattice sso set`.');

function serve(app: FastifyInstance, site: Needs<'admin' | 'collections' | 'settings'>): void {
  const { config, admin, clock } = site;
  const { assertAdmin, accountSite } = adminAccess(config);
  const route = router(app, { assertAdmin });
  const read = () => site.collections.of(SIGN_ON).get();
  const redirectUri = () => site.settings.current.publicUrl?.concat(SSO_CALLBACK_PATH);
  const callback = () => redirectUri() ?? refuse('Single sign-on needs `lattice site set --public-url URL` first.');
  const view = async (): Promise<SsoView> => {
    const saved = await read();
    const provider = saved && { ...saved.provider, hasClientSecret: saved.provider.clientSecret ? true : undefined };
    const revision = revisionOf(saved, SIGN_ON);
    return SSO.show.response.parse({ groups: [], ...saved, provider, redirectUri: redirectUri(), revision });
  };
  const shown = writeBack({
    view: SSO.show.response.extend(SSO.show.response.shape.provider.unwrap().shape),
    under: 'provider',
    stored: async () => (await read()) && view(),
    async bodyOf(body, { issuer, clientId, hasClientSecret }) {
      if (!hasClientSecret || 'clientSecret' in body) return body;
      // The saved secret is never sent to another provider.
      const known = (await read())?.provider;
      const isKept = known?.clientSecret && known.issuer === issuer && known.clientId === clientId;
      return { ...body, clientSecret: isKept ? known.clientSecret : refuseMasked('clientSecret') };
    },
  });

  // One edit at a time, so that two first logins cannot choose the same name.
  const inTurn = serial();
  const edit = <T>(work: (editor: AccountEditor) => Promise<T>) =>
    inTurn(() => editDevices(accountSite(), clock, work, { groups: ['users'] }));
  const applySettings = () => edit(async (editor) => reconcile(editor, await read()));
  async function change(request: FastifyRequest, details: Act['details'], next: Next) {
    const act = request.routeOptions.config.operation?.audit as string;
    // Updates the accounts even if the change is refused. An interrupted request may have saved the settings without updating the accounts,
    // and its retry may be refused because the change is already saved.
    await site.collections
      .of(SIGN_ON)
      .change(
        { id: '', revision: (request.query as Target).revision },
        { act, details: { ...details, ...actorOf(request) } },
        next,
      )
      .finally(applySettings);
    return view();
  }
  const providerFor = async (user: string) =>
    user === 'console' ? discover(configured(await read()).provider) : refuse('Only the console logs people in.');
  const logins = new RecentLogins(clock);
  const noteError = (error: Error): never => {
    if (codeOf(error) === 'SSO_FAILED') logins.noteError(error);
    throw error;
  };

  route(SSO.show, view);
  route(SSO.logins, async () => logins.list());
  route(
    SSO.set,
    async ({ body: { groups, pathGroups, ...provider } }, request) => {
      if (groups) checkGroups(groups);
      callback();
      await discover(provider);
      const { issuer, clientId, groupsClaim } = provider;
      return change(
        request,
        { issuer, clientId, groupsClaim, ...(groups && { groups: JSON.stringify(groups) }) },
        (old) =>
          old && old.provider.issuer !== issuer
            ? refuse(
                `The provider is ${old.provider.issuer}. To replace it and its users, run \`lattice sso remove\` first.`,
              )
            : { ...old, provider, groups: groups ?? old?.groups ?? [], ...((groups ?? pathGroups) && { pathGroups }) },
      );
    },
    shown,
  );
  route(SSO.remove, (_input, request) => change(request, {}, () => undefined));
  route(SSO.allow, ({ body }, request) =>
    change(request, { group: body.group, role: body.role, ...body.scope }, (old) => {
      const others = configured(old).groups.filter(({ group }) => group !== body.group);
      checkGroups([...others, body]);
      // A group in `pathGroups` also matches the provider's `/NAME` form. Only this group is added: the others keep their way of
      // matching, so that this change admits nobody through them.
      const pathGroups = [...new Set(old?.pathGroups).add(body.group)].filter((group) => !group.includes('/'));
      return { ...configured(old), groups: [...others, body], pathGroups };
    }),
  );
  route(SSO.disallow, ({ body }, request) =>
    change(request, body, (old) => {
      const groups = configured(old).groups.filter(({ group }) => group !== body.group);
      if (groups.length === old?.groups.length) refuse(`The group ${body.group} has no access.`);
      return { ...configured(old), groups, pathGroups: old?.pathGroups?.filter((group) => group !== body.group) };
    }),
  );
  route(SSO.readmit, ({ body }, request) =>
    auditedRequest(admin, request, body, () => edit((editor) => readmit(editor, body.username))).then(view),
  );
  route(SSO.button, async () => ({ name: (await read())?.provider.name }));
  route(SSO.begin, async ({ body, user }) => ({
    url: (await providerFor(user).catch(noteError)).begin(callback(), body.verifier, body.omitsGroupsScope).href,
  }));
  route(SSO.finish, async ({ body: { search, verifier }, user }, request) => {
    const person = await providerFor(user)
      .then((provider) => provider.finish(Object.assign(new URL(callback()), { search }), verifier))
      .catch(noteError);
    const { username, role, scope, updatedMs } = await edit(async (editor) =>
      admit(editor, configured(await read()), person),
    ).catch((error: unknown) => {
      logins.note(person, `Refused: "${messageOf(error)}"`);
      throw error;
    });
    // Applies the latest settings again, since a change that another gateway made during this login would have missed the new account.
    await auditedRequest(admin, request, { username, role, ...scope }, applySettings);
    logins.note(person, `Logged in as ${username} (${role}).`);
    return { username, updatedMs };
  });
}
