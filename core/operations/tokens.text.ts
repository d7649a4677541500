import type { OpenToken } from './tokens.ts';

export const TOKEN_KINDS: Record<OpenToken['kind'], string> = {
  join: 'join token',
  install: 'install line',
  enrolment: 'fleet image',
  invitation: 'user invitation',
  hub: 'site invitation',
  link: 'board link',
};

export const unreachableText = (nodes: string[]): string =>
  `${nodes.join(', ')} did not respond, so any join tokens issued there are not listed.`;
