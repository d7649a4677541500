/** zsh replaces `=NAME` by a program's path at the start of a word, and in an assignment also after `=` or `:`. */
const PLAIN = /^(?!=|.*[=:]=)[\w@+=:,./-]+$/;

/** Makes one word for sh, bash and zsh. Use it for each value in a printed command that is not a validated name or a number. */
export function shellQuote(word: string): string {
  return PLAIN.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
