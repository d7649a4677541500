import { operation } from '../core/clients/gateway-client/index.ts';

/** The operations of a node's own API that change the site. A token yields the site's keys, as a backup does. */
export const NODE_API = {
  createToken: operation('POST /v1/tokens', 'Create a join token.', { access: 'admin', audit: 'token.create' }),
  remove: operation('POST /v1/nodes/remove', 'Remove nodes.', { access: 'admin', audit: 'node.remove' }),
  join: operation('POST /v1/join', 'Join with a token.', { access: 'public', audit: 'node.join', isSelfAudited: true }),
};
