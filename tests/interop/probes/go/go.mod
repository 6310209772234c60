module example.com/orders

go 1.27.0

require tribunal-kafka v0.0.0

replace tribunal-kafka => ../../../../packaging/go
