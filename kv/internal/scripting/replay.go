package scripting

// replySlack is the number of bytes by which the reply of a script may exceed the largest value at feature level 0.1.
const replySlack = 64 << 10
