import type { FastifyInstance } from 'fastify';
import { LOGIN_LINK_USER } from '../../../core/auth/index.ts';
import { LatticeError } from '../../../core/base/errors/index.ts';
import { unreachableText } from '../../../core/operations/tokens.text.ts';
import { type Revocable, TOKENS, type TokenList } from '../../../core/operations/tokens.ts';
import { actorOf, adminAccess, router } from '../../api/index.ts';
import { defineFeature, type Needs } from '../../wiring/index.ts';

const QUORUM_WAIT_MS = 2_000;

const NEEDS = ['deps', 'features', 'requestAudit'] as const;
type Given = Needs<(typeof NEEDS)[number]>;

/** Lists and revokes the nodes' join tokens, and the tokens and links of every feature. */
export const tokens = defineFeature({
  name: 'tokens',
  needs: NEEDS,
  start: (site) => ({ routes: (app) => serve(app, site) }),
});

function serve(app: FastifyInstance, site: Given): void {
  const route = router(app, adminAccess(site.config));
  route(TOKENS.list, async (): Promise<TokenList> => {
    const { tokens, unreachable } = await gather(site);
    return { tokens: tokens.map(({ revoke: _, ...token }) => token), unreachable };
  });
  route(TOKENS.revoke, async ({ params: { id }, user }, request) => {
    const { tokens, unreachable } = await gather(site);
    const found = tokens.find((each) => each.id === id);
    const doubt = unreachable.length > 0 ? ` ${unreachableText(unreachable)}` : '';
    if (found === undefined) throw new LatticeError('USAGE', `There is no open token with the id ${id}.${doubt}`);
    if (found.kind === 'invitation' && user === LOGIN_LINK_USER)
      throw new LatticeError(
        'REFUSED_FOR_SAFETY',
        'The login link cannot change users. Log in with a username and password.',
      );
    const { revoke, ...token } = found;
    const details = { id, kind: token.kind, subject: token.subject, issuer: token.by ?? null };
    await site.requestAudit.around(request, details, () => revoke(actorOf(request)));
    return token;
  });
}

async function gather({ features, deps }: Given): Promise<{ tokens: Revocable[]; unreachable: string[] }> {
  // Falls back to this gateway's copy, so that a join token can be revoked without a quorum.
  const stored = features
    .with('tokens')
    .map((each) =>
      each
        .tokens({ timeoutMs: QUORUM_WAIT_MS })
        .catch(() => each.tokens({ timeoutMs: QUORUM_WAIT_MS, consistency: 'serializable' })),
    );
  const [joins, ...others] = await Promise.all([deps.nodeAdmin?.tokens(), ...stored]);
  const tokens = [...(joins?.tokens ?? []), ...others.flat()];
  tokens.sort((a, b) => a.kind.localeCompare(b.kind) || a.subject.localeCompare(b.subject));
  return { tokens, unreachable: joins?.unreachable ?? [] };
}
