// Package socket makes small reads and writes of TCP connections cheaper on Linux.
//
// Go announces each system call to its scheduler, in case it blocks. That wakes a monitor thread, which hands the processor to another
// thread if the call takes more than 20 µs, as sending a packet often does. A socket of package net never blocks, so this package
// makes the calls unannounced. Waiting, deadlines and closing remain with package net.
package socket
