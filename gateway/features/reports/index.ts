export { changesOf, deletedRange, type Subject } from './changes.ts';
export { logsOf, namingOf, type Records } from './logs.ts';
export { MAILS_KEY, mailsIn, ReportMails } from './mails.ts';
