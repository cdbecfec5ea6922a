// Package kit has what all commands share. A command's constructor takes those parts that it uses:
//
//	Connection   makes the client from flags, environment and token file, and wraps the command's function
//	Output       prints results and messages in the selected format
//	Input        reads arguments, and the files and standard input that they name
//	ConfirmFunc  asks before a drastic step, such as revoking many leases
//	Reporter     prints an error before the command ends
//
// Args checks the number of arguments. A command returns an error from Usagef, Failed or Local, which decides the message and the exit
// code, or an ExitCode if it has printed the result itself.
package kit
