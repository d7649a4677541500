import { hash } from 'node:crypto';
import { isSignedFor, type SignedChange, signedChangesIn } from '../../core/device/setup/index.ts';
import type { ShimConfig } from '../config.ts';
import type { SetupState } from './state.ts';

export const digestOf = ({ data }: SignedChange): string => hash('sha256', data);
export const lastVersionOf = ({ changes }: SetupState): number => changes.at(-1)?.version ?? 0;

/** The new changes in the shadow setting, or the reason for refusing it. */
export function acceptChanges(
  setting: unknown,
  file: ShimConfig,
  state: SetupState,
  trustedKeys: readonly string[],
): SignedChange[] | string {
  const changes = signedChangesIn(setting);
  if (changes === undefined) return 'It is not signed. Use `lattice device set`.';
  if (changes.some(({ to }) => to !== state.keys.publicKey))
    return 'It is for another Pi, or this one has been reinstalled and has lost the inputs from the site. Set them again.';
  const lastVersion = lastVersionOf(state);
  // The last change stays in the shadow. It is recognized by its digest, since its signing key may have been rotated.
  const old = changes.findLast(({ version }) => version <= lastVersion);
  if (old && digestOf(old) !== state.lastDigest) return `It is not newer than change ${lastVersion}.`;
  const fresh = changes.filter(({ version }) => version > lastVersion);
  if (fresh.every((change) => isSignedFor(change, file, trustedKeys))) return fresh;
  return 'It is not signed for this Pi, or its key is not trusted.';
}
