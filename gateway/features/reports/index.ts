export { changesOf, deletedRange } from './changes.ts';
export { rulesOf } from './limits.ts';
export { logsOf, namingOf } from './logs.ts';
export { MAILS_KEY, mailsIn, ReportMails } from './mails.ts';
