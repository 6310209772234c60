module tribunal-kafka

go 1.22
