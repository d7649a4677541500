/** A lock holder or leader presents this to a resource, which rejects tokens below the highest it has seen. */
export interface FencingToken {
  /** The lock or leadership, such as a site's. Tokens are compared only within a scope. */
  scope: string;
  /** A non-negative integer that increases with each holder. */
  token: number;
}

/** Carries an HTTP request's fencing token, as `scope:token`. */
export const FENCE_HEADER = 'x-lattice-fence';

const FENCE = /^([A-Za-z0-9._/-]{1,128}):(0|[1-9][0-9]{0,15})$/;

export function formatFence({ scope, token }: FencingToken): string {
  return `${scope}:${token}`;
}

export function parseFence(text: string): FencingToken | undefined {
  const [, scope, digits] = FENCE.exec(text) ?? [];
  const token = Number(digits);
  return scope === undefined || !Number.isSafeInteger(token) ? undefined : { scope, token };
}
