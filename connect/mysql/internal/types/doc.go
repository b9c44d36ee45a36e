// Package types describes the columns of MySQL and MariaDB, decodes the rows of their binary logs, and
// maps values to Debezium's schemas.
//
// A value has one form as a cell, whether a query or the log gave it: the text that the driver returns
// for [Column.Select]. So a [Decoder] can be checked against the server byte for byte, and each type
// has one conversion.
//
//	numbers, YEAR, BIT      decimal digits; a FLOAT has those of the double that equals it
//	dates, times, JSON      as the server prints them, a TIMESTAMP in UTC
//	character types         the bytes in the column's character set
//	ENUM, SET               the number, a colon, and those bytes
//	all others              the bytes that the server stores
//
// go-mysql's decoders are not used. They misplace the metadata that follows a compressed column, and
// read only the first change of a partial JSON update.
package types
