// Package fair divides a node's limited resources between tenants. Every slot, queue and budget that requests of different tenants compete
// for is a Limit, and so follows the same three rules:
//
//  1. An account may use whatever is idle. There are no fixed slices, so one that is alone gets the whole size.
//  2. Beyond its size, a limit has a small reserve, because a share cannot be taken back. The reserve is closed to an account that holds
//     half of the size or more. Any other may have half of what the others leave of it. The accounts that need no token
//     have at most a quarter together.
//  3. If requests wait, the next turn goes to the account that holds least, and within it to the part that holds least. Equals take turns,
//     and the requests of one part are served in their order.
//
// Limits of the same resource can share a Pool, which keeps their sum within what there is.
//
// Work that is planned in rounds, and does not wait in a limit, gets the order of the third rule from InTurn.
//
// A limit has no settings for tenants, and remembers nothing of an account that neither holds nor waits.
package fair
