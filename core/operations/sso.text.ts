import type { SsoLogin } from './sso.ts';

export const newestFirst = (logins: SsoLogin[]): SsoLogin[] => logins.sort((a, b) => b.atMs - a.atMs);

export function groupsText({ groups = [], groupCount = 0 }: SsoLogin): string {
  const more = groupCount > groups.length ? ` and ${groupCount - groups.length} more` : '';
  return `Groups received: ${groups.join(', ') || 'none'}${more}`;
}
