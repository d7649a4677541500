import { printResult } from '../../../core/base/command/output.ts';
import { USERS } from '../../../core/operations/users.ts';
import { callSite } from '../../clients/gateway-api.ts';

export async function userRecoveryCode(options: { data: string; json: boolean }): Promise<number> {
  const made = await callSite(options, USERS.newRecoveryCode, { body: {} });
  const advice = `Lock it away. To use it, choose "Forgot your password?" on the console's login page.`;
  return printResult(options.json, made, `Recovery code of ${made.username}: ${made.code}\n${advice}`);
}
